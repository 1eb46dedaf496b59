#!/usr/bin/env python3
"""Runs the command of a systemd unit as the manager would, as far as a test needs it: with its drop-ins, user,
directories, capabilities, limits and system call filters, and a socket for notifications, which are printed. Device and
file system restrictions are not applied. SIGHUP runs what ExecReload asks for, SIGTERM stops it. Ends with the service's
exit code.

  run-unit.py /lib/systemd/system/NAME.service [ROOT]    # ROOT: the directory of the system that has it
"""
import errno
import glob
import mmap
import os
import pwd
import resource
import signal
import socket
import subprocess
import sys

import seccomp

call_groups = {}
for paragraph in subprocess.check_output(["systemd-analyze", "syscall-filter"], text=True,
                                         stderr=subprocess.DEVNULL).split("\n\n"):
    words = [line.strip() for line in paragraph.splitlines() if line.strip() and "#" not in line]
    if words:
        call_groups[words[0]] = words[1:]

if len(sys.argv) > 2:
    os.chroot(sys.argv[2])
    os.chdir("/")

settings = {}
lists = {"CapabilityBoundingSet": [], "AmbientCapabilities": [], "RestrictAddressFamilies": [], "SystemCallFilter": []}
for path in [sys.argv[1], *sorted(glob.glob(f"/etc/systemd/system/{os.path.basename(sys.argv[1])}.d/*.conf"))]:
    for line in open(path, encoding="utf-8"):
        if "=" in line and not line.startswith("#"):
            name, value = line.strip().split("=", 1)
            settings[name] = value
            if name in lists:
                lists[name] = lists[name] + value.split() if value else []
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
environment = {"NOTIFY_SOCKET": address, "WATCHDOG_USEC": settings["WatchdogSec"] + "000000", "PATH": "/usr/bin:/bin",
               "RUNTIME_DIRECTORY": f"/run/{settings['RuntimeDirectory']}"}


def calls(names):
    for name in names:
        yield from calls(call_groups[name]) if name.startswith("@") else [name]


def restrict():
    for setting, limit in (("LimitNOFILE", resource.RLIMIT_NOFILE), ("LimitMEMLOCK", resource.RLIMIT_MEMLOCK)):
        if setting in settings:
            wanted = resource.RLIM_INFINITY if settings[setting] == "infinity" else int(settings[setting])
            try:
                resource.setrlimit(limit, (wanted, wanted))
            except ValueError:  # a container may not raise the hard limit; systemd then takes that too
                resource.setrlimit(limit, (resource.getrlimit(limit)[1],) * 2)
    denied = seccomp.SyscallFilter(seccomp.ALLOW)
    for family in set(range(64)) - {getattr(socket, name) for name in lists["RestrictAddressFamilies"]}:
        denied.add_rule(seccomp.ERRNO(errno.EAFNOSUPPORT), "socket", seccomp.Arg(0, seccomp.EQ, family))
    if settings["MemoryDenyWriteExecute"] == "yes":
        for call, bits in (("mmap", mmap.PROT_WRITE | mmap.PROT_EXEC), ("mprotect", mmap.PROT_EXEC)):
            denied.add_rule(seccomp.ERRNO(errno.EPERM), call, seccomp.Arg(2, seccomp.MASKED_EQ, bits, bits))
    denied.load()
    # Stricter than the unit, which returns an error: a filtered call must not go unnoticed.
    allowed = seccomp.SyscallFilter(seccomp.KILL_PROCESS)
    allowed.add_rule(seccomp.ERRNO(errno.EPERM), "iopl")  # DPDK's virtio driver tries it, and manages without
    for call in set(calls(lists["SystemCallFilter"])):
        if seccomp.resolve_syscall(seccomp.Arch.NATIVE, call) >= 0:
            allowed.add_rule(seccomp.ALLOW, call)
    allowed.load()


def capabilities(setting):
    return ",".join(["-all", *("+" + name.removeprefix("CAP_").lower() for name in lists[setting])])


as_user = ["setpriv", f"--reuid={user.pw_uid}", f"--regid={user.pw_gid}", "--init-groups",
           "--bounding-set=" + capabilities("CapabilityBoundingSet"),
           "--inh-caps=" + capabilities("AmbientCapabilities"), "--ambient-caps=" + capabilities("AmbientCapabilities")]
service = subprocess.Popen(as_user + settings["ExecStart"].split(), preexec_fn=restrict,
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
