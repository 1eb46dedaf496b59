#!/usr/bin/env bash
# A node's absence costs what changed: on three nodes, the owner of a VDI and another node each go away and return, and nothing is
# rewritten or copied except the objects that were written meanwhile. A nearly empty 1 PB VDI is there too.
#
#   scripts/test-absence.sh [options]
#     --objects N    of the VDI, each with one 4 KB write (default 4200; from 4096 on the nodes keep version tables)
#     --cpu          also require that the owner's absence takes at most 3 times the CPU time of the other node's; for the release build
#                    with --objects 100000, which needs 4 GB of space
#     --keep         leave data and logs
#     --preset NAME
set -uo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "$(realpath "${BASH_SOURCE[0]}")")/../../lib.sh"
objects=4200 cpu=0
read_options "--objects=objects --cpu!=cpu" "$@"
need_binaries
SD_NODES=3 SD_SHEEP_ARGS+=' --poll-us 0 --journal-size 32'
private_cluster absence

metrics_port() { echo $(( SD_BASE_PORT + 32 + $1 )); }
start() { start_node "$1" --metrics-bind "$SD_BIND" --metrics-port "$(metrics_port "$1")"; }

# metric NAME NODE...: the sum of the nodes' values.
metric() {
  local name=$1 node ports=(); shift
  for node in "$@"; do ports+=("$(metrics_port "$node")"); done
  "$SD_PYTHON" - "$name" "$SD_BIND" "${ports[@]}" <<'PYTHON'
import http.client, sys
name, host, *ports = sys.argv[1:]
values = []
for port in ports:
    connection = http.client.HTTPConnection(host, int(port), timeout=30)
    connection.request("GET", "/metrics")
    values += [float(line.split()[1]) for line in connection.getresponse().read().decode().splitlines() if line.startswith(name + " ")]
assert len(values) == len(ports), name
print(int(sum(values)))
PYTHON
}

# blocks write|verify NODE VDI COUNT TEXT: the first block of each of the first COUNT objects.
blocks() {
  "$SD_PYTHON" - "$1" "$(nbd_uri "$2" "$3")" "$4" "$5" <<'PYTHON'
import nbd, sys
mode, uri, count, text = sys.argv[1:]
block = text.encode().ljust(4096, b".")
handle = nbd.NBD()
handle.connect_uri(uri)
if mode == "write":
    buffer, cookies = nbd.Buffer.from_bytearray(bytearray(block)), []
    for index in range(int(count)):
        cookies.append(handle.aio_pwrite(buffer, index << 22))
        while cookies and (len(cookies) > 100 or index == int(count) - 1):
            if handle.aio_command_completed(cookies[0]):
                del cookies[0]
            else:
                handle.poll(-1)
    handle.flush()
else:
    for index in range(int(count)):
        assert handle.pread(4096, index << 22) == block, f"object {index} differs"
handle.shutdown()
PYTHON
}

# cpu_ms NODE...: user and system time of their processes.
cpu_ms() {
  local node
  for node in "$@"; do sed 's/.*) //' "/proc/$(node_pid "$node")/stat"; done |
    awk -v hz="$(getconf CLK_TCK)" '{ ticks += $12 + $13 } END { printf "%d", ticks * 1000 / hz }'
}

owner() { dog_on 0 --json vdi info v | grep '"owner":'; }
is_owner() { [[ $(owner) == *":$(node_port "$1")\""* ]]; }
recovered_without() { sees_nodes "$1" 2 && [[ $(dog_on "$1" --json cluster info) == *'"recovering": false'* ]]; }
at_rest() { journal_is_empty 0 && journal_is_empty 1 && journal_is_empty 2; }

# absence NODE stop_node|kill_node [WRITES]: sets `records` (journaled by the others meanwhile), `copied` (by all) and `spent` (CPU ms).
absence() {
  local node=$1 others=($(( ($1 + 1) % 3 )) $(( ($1 + 2) % 3 ))) records_before copied_before spent_before
  wait_until 120 "checkpoints" at_rest || return 1
  records_before=$(metric sheepdog_journal_records_total "${others[@]}") || return 1
  copied_before=$(metric sheepdog_recovery_objects_total "${others[@]}") || return 1
  spent_before=$(cpu_ms "${others[@]}")
  "$2" "$node" || return 1
  wait_until 600 "recovery without node $node" recovered_without "${others[0]}" || return 1
  [[ -z ${3-} ]] || blocks write "${others[0]}" v "$3" new || return 1
  start "$node" && dog_on "${others[0]}" cluster wait healthy --for 600 || return 1
  spent=$(( $(cpu_ms 0 1 2) - spent_before ))
  records=$(( $(metric sheepdog_journal_records_total "${others[@]}") - records_before ))
  copied=$(( $(metric sheepdog_recovery_objects_total 0 1 2) - copied_before ))
}

# idle_absence WHO stop_node|kill_node: of the VDI's "owner" or of "another node".
idle_absence() {
  local node
  for node in 0 1 2; do is_owner "$node" && break; done
  is_owner "$node" || die "the VDI has no owner: $(owner)"
  [[ $1 == owner ]] || node=$(( (node + 1) % 3 ))
  check "$1, $2: node $node goes away and returns" absence "$node" "$2" || exit 1
  check "  nothing is rewritten ($records journal records) or copied ($copied objects); $spent ms of CPU" test $(( records + copied )) = 0
}

phase "Three nodes, $objects objects"
mkdir -p "$SD_STATE"
for node in 0 1 2; do start "$node" || exit 1; done
{ dog_on 0 cluster format --nodes 3 -c 3 && wait_healthy 0; } >/dev/null || die "the cluster does not start"
{ dog_on 0 vdi create v "$(( 4 * objects ))M" && dog_on 0 vdi create thin 1P; } >/dev/null || die "the VDIs cannot be created"
{ blocks write 0 v "$objects" old && blocks write 0 thin 2 thin; } || die "the VDIs cannot be written"

idle_absence owner stop_node
of_owner=$spent
idle_absence 'another node' stop_node
(( ! cpu )) || check "the owner's absence takes at most 3 times the CPU time: $of_owner ms against $spent ms" test "$of_owner" -le $(( 3 * spent ))
idle_absence owner kill_node
(( objects < 4096 )) || check "the nodes keep version tables" test -s "$(node_dir 0)/versions" -a -s "$(node_dir 1)/versions"

check "node 1 is away while 5 objects are written" absence 1 kill_node 5 || exit 1
check "  only these are copied ($copied objects)" test "$copied" = 5
check "the new data can be read" blocks verify 1 v 5 new
check "so can the thin VDI" blocks verify 1 thin 2 thin
summary
