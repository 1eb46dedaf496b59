#!/usr/bin/env python3
"""Runs the command of a systemd unit as the manager would, as far as a test needs it: as its user, with its directories
and a socket for notifications, which are printed. SIGHUP runs what ExecReload asks for, SIGTERM stops it. Ends with the
service's exit code.

  run-unit.py /lib/systemd/system/NAME.service [ROOT]    # ROOT: the directory of the system that has it
"""
import os
import pwd
import signal
import socket
import subprocess
import sys

if len(sys.argv) > 2:
    os.chroot(sys.argv[2])
    os.chdir("/")

settings = {}
for line in open(sys.argv[1], encoding="utf-8"):
    if "=" in line and not line.startswith("#"):
        name, value = line.strip().split("=", 1)
        settings[name] = value
assert settings["Type"] == "notify" and settings["ExecReload"] == "/bin/kill -HUP $MAINPID"
user = pwd.getpwnam(settings["User"])

for setting, place in (("StateDirectory", "/var/lib"), ("LogsDirectory", "/var/log"), ("RuntimeDirectory", "/run")):
    path = f"{place}/{settings[setting]}"
    os.makedirs(path, exist_ok=True)
    os.chown(path, user.pw_uid, user.pw_gid)

address = f"/run/notify-{os.getpid()}"
listener = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
listener.bind(address)
os.chmod(address, 0o666)
listener.settimeout(0.1)
environment = {"NOTIFY_SOCKET": address, "WATCHDOG_USEC": settings["WatchdogSec"] + "000000", "PATH": "/usr/bin:/bin"}
service = subprocess.Popen(settings["ExecStart"].split(), user=user.pw_uid, group=user.pw_gid, extra_groups=[],
                           umask=int(settings["UMask"], 8), env=environment)
for number in (signal.SIGHUP, signal.SIGTERM):
    signal.signal(number, lambda got, _: service.send_signal(got))

def listen():
    try:
        print(listener.recv(4096).decode(), flush=True)
        return True
    except TimeoutError:
        return False

while service.poll() is None:
    listen()
while listen():
    pass
sys.exit(service.returncode)
