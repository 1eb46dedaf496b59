#!/usr/bin/env bash
# Locks and fencing on three real nodes, with QEMU's block layer, nbdcopy and libnbd as clients: what docs/locks.md promises.
#
#   scripts/tests/volumes/test-fencing.sh [--keep] [--preset NAME]
set -uo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../lib.sh"
read_options '' "$@"
need_binaries
private_cluster fencing
export NO_COLOR=1

# start_qemu NAME NODE EXPORT: QEMU's block layer, set up as the README says. `send NAME COMMAND` gives it work.
declare -A input process
start_qemu() {
  local fd
  mkfifo "$work/$1.in"
  qemu-io --image-opts "driver=raw,file.driver=nbd,file.host=$SD_BIND,file.port=$(node_nbd_port "$2"),file.export=$3,file.reconnect-delay=${4:-120}" \
    <"$work/$1.in" >"$work/$1.out" 2>&1 &
  process[$1]=$!
  exec {fd}>"$work/$1.in"
  input[$1]=$fd
}
send() { echo "$2" >&"${input[$1]}"; }
kill_qemu() { { kill -KILL "${process[$1]}"; wait "${process[$1]}"; } 2>/dev/null; return 0; }
replies() { grep -Eo 'wrote |write failed' "$work/$1.out"; }
has_replies() { (( $(replies "$1" | wc -l) >= $2 )); }
# write_ends NAME BYTE RESULT: a write of the first block ends with 'wrote ' or 'write failed'.
write_ends() {
  local before
  before=$(replies "$1" | wc -l)
  send "$1" "write -P $2 0 4k"
  wait_until 60 "a reply to $1" has_replies "$1" $(( before + 1 )) && [[ $(replies "$1" | tail -n 1) == "$3" ]]
}
writes() { write_ends "$1" "$2" 'wrote '; }
cannot_write() { write_ends "$1" "$2" 'write failed'; }
write_once() { qemu-io -f raw "$(nbd_uri "$1" "${2/\?/%3F}")" -c "write -P $3 0 4k" -c flush; }  # node, export, byte
first_byte_is() { [[ $(dog_on 0 vdi read "$1" 0 1 | od -An -tu1 | tr -d ' ') == "$2" ]]; }

# lock_is VDI PYTHON: the expression holds of `dog vdi lock show`, as `d`.
lock_is() {
  dog_on 0 --json vdi lock show "$1" | "$SD_PYTHON" -c "
import json, sys
d = json.load(sys.stdin)
sys.exit(0 if ($2) else json.dumps(d))"
}
lock_becomes() { wait_until 30 "the lock of $1: $2" lock_is "$@" || lock_is "$@"; }
restart() { stop_node "$1" && start_node "$1" && wait_healthy "$1"; }
create_all() { local name; for name; do dog_on 0 vdi create "$name" 64M || return 1; done; }

check "three nodes start" start_cluster || exit 1
check "the cluster is formatted" format_cluster 3 || exit 1
check "VDIs are created" create_all copied named unnamed late

phase "A named holder"
test_data 32M >"$work/image"
for export in 'exclusive=copy' exclusive; do
  check "nbdcopy writes through ?$export" nbdcopy --connections=4 --threads=4 "$work/image" "$(nbd_uri 1 "copied%3F$export")"
  check "its last disconnect releases the lock" lock_becomes copied "not d['locked'] and d['fenced'] == []"
done
check "the data are right" cmp "$work/image" <(dog_on 2 vdi read copied 0 32M)
check_exit 1 'holder.s name' "an empty holder is refused" write_once 0 'copied?exclusive=' 1
check_exit 1 'unknown option' "so is a misspelled option" write_once 0 'copied?exclusiv=a' 1

start_qemu first 1 'named?exclusive=vm-a' 3
check "a VM writes" writes first 1
check "the same holder writes through another node" write_once 2 'named?exclusive=vm-a' 2
check "and keeps the lock when that connection ends" lock_becomes named "d['holder'] == 'vm-a' and len(d['connections']) == 1"
check "dog takes a snapshot" dog_on 0 vdi snapshot named -s before
check_exit 9 '' "but does not roll back" dog_on 0 vdi rollback named -s before

phase "A broken lock"
check_exit 0 "holder 'vm-a'" "an operator breaks the lock" dog_on 1 vdi lock unlock named
check "another holder writes and leaves" write_once 0 'named?exclusive=vm-b' 22
check "the first VM cannot write" cannot_write first 11
start_qemu second 1 'copied?exclusive=vm-c'
check "a VM with another VDI writes" writes second 1
check "their node restarts" restart 1
check "the first VM still cannot write" cannot_write first 11
check_exit 1 'fenced' "nor attach through another node" write_once 2 'named?exclusive=vm-a' 11
check "nothing of it was written" first_byte_is named 22
check "the idle VM has kept its lock" lock_is copied "d['holder'] == 'vm-c' and d['connections'] == []"
check "and writes again" writes second 2
kill_qemu first
check "the first holder is readmitted" dog_on 2 vdi lock readmit named vm-a
check "and writes" write_once 2 'named?exclusive=vm-a' 3

phase "A failover"
kill_qemu second
check "a killed VM keeps its lock" lock_becomes copied "d['by'] == 'holder' and d['connections'] == []"
check "the lock is transferred" dog_on 0 vdi lock transfer copied vm-d --from vm-c
check_exit 9 '' "a second manager comes too late" dog_on 2 vdi lock transfer copied vm-e --from vm-c
check_exit 64 'empty' "an empty --from is an error" dog_on 2 vdi lock transfer copied vm-e --from ''
check "dog shows the holders" lock_is copied "d['holder'] == 'vm-d' and d['fenced'] == ['vm-c']"
check "a forced shrink is carried out" dog_on 0 vdi resize copied 32M --allow-shrink --force
check "the new holder writes" write_once 2 'copied?exclusive=vm-d' 4

phase "A lock without a name"
start_qemu old 1 'unnamed?exclusive'
check "a VM writes" writes old 1
check "its node dies" kill_node 1
send old 'write -P 11 0 4k'
start_qemu new 2 'unnamed?exclusive'
check "its replacement writes" writes new 22
check "the dead node returns" start_node 1
check "the cluster is healthy" wait_healthy 0
check "the replacement's node restarts" restart 2
check "the lock is kept for its client" lock_is unnamed "d['reserved'] and d['node'].endswith(':$(node_port 2)')"
check "the old VM has written nothing" first_byte_is unnamed 22
check "the replacement goes on" writes new 23
kill_qemu old
kill_qemu new

phase "Without a lock"
# behind_a_stall END: node 1 stalls with an unread write, whose client is `killed` or has `vanished`. A new client writes the same block.
behind_a_stall() {
  "$SD_PYTHON" - "$1" "$(node_pid 1)" "$(nbd_uri 0 late)" "$(nbd_uri 1 late)" "$dog" "$SD_BIND:$(node_port 0)" <<'PYTHON'
import json, os, signal, socket, subprocess, sys, time
import nbd

end, pid, new_uri, old_uri, dog, address = sys.argv[1], int(sys.argv[2]), *sys.argv[3:]


def connect(uri):
    handle = nbd.NBD()
    handle.connect_uri(uri)
    return handle


def all_up():
    return all(node["up"] for node in json.loads(subprocess.check_output([dog, "-a", address, "--json", "node", "list"])))


new = connect(new_uri)
new.pwrite(b"0" * 4096, 0)
old = connect(old_uri)
os.kill(pid, signal.SIGSTOP)
try:
    while open(f"/proc/{pid}/stat").read().rsplit(")", 1)[1].split()[0] != "T":
        time.sleep(0.01)
    old.aio_pwrite(nbd.Buffer.from_bytearray(bytearray(b"1" * 4096)), 4096 * (end == "killed"))
    line = socket.socket(fileno=os.dup(old.aio_get_fd()))
    if end == "killed":
        line.shutdown(socket.SHUT_WR)  # the node sees the same as after kill -9
    else:
        deadline = time.time() + 60
        while all_up() and time.time() < deadline:
            time.sleep(0.1)
        new.pwrite(b"2" * 4096, 0)
        new.flush()
finally:
    os.kill(pid, signal.SIGCONT)
line.settimeout(60)
try:
    reply = line.recv(100)
except ConnectionResetError:
    reply = b""
assert reply == b"", "the node answered the write"
subprocess.check_call([dog, "-a", address, "cluster", "wait", "healthy", "--for", "60"])
assert connect(old_uri).pread(8192, 0) == (b"0" if end == "killed" else b"2") * 4096 + bytes(4096), "the write landed"
PYTHON
}
check "the write of a client that hung up is dropped" behind_a_stall killed
check "so is a write that waited through the node's removal" behind_a_stall vanished
# libnbd sends NBD_CMD_DISC behind all queued requests, and then closes its side of the socket.
leaves_in_order() {
  "$SD_PYTHON" - "$(node_pid 1)" "$(nbd_uri 1 late)" <<'PYTHON'
import os, signal, sys
import nbd

pid, count = int(sys.argv[1]), 400  # more than a connection may have in flight
handle = nbd.NBD()
handle.connect_uri(sys.argv[2])
os.kill(pid, signal.SIGSTOP)
try:
    cookies = [handle.aio_zero(4096, 8192 + 4096 * i) for i in range(count)]
    cookies.append(handle.aio_pwrite(nbd.Buffer.from_bytearray(bytearray(b"3" * 4096)), 0))
    handle.aio_disconnect()
    while handle.aio_get_direction() & nbd.AIO_DIRECTION_WRITE:
        handle.poll(1000)
finally:
    os.kill(pid, signal.SIGCONT)
while handle.aio_in_flight() > 0:
    handle.poll(60000)
assert all(handle.aio_command_completed(cookie) for cookie in cookies)
PYTHON
}
check "requests before an orderly disconnect are all answered" leaves_in_order
check "and carried out" first_byte_is late 51
check "all nodes stop cleanly" stop_all
summary
