#!/usr/bin/env bash
# Real processes that come and go: two nodes and a witness, a node that is drained, a cluster that has lost its majority, and one that is
# told to go on without it. What the programs say, and with which exit codes, is part of what is checked.
#
#   scripts/tests/cluster/test-members.sh [--keep] [--preset NAME]
set -uo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/../../lib.sh"
read_options '' "$@"
need_binaries
shepherd=$SD_BIN/shepherd
[[ -x $shepherd ]] || die "$shepherd is missing"
private_cluster members
test_data 1M >"$work/data"

# The witness: node number $1 of the scripts, so that stopping and cleaning up know it.
start_witness() {
  local i=$1
  mkdir -p "$(node_dir "$i")"
  setsid "$shepherd" --witness --heartbeat-interval 1 -p $(( SD_BASE_PORT + 30 )) -l "$SD_BIND:$(node_port "$i")" \
    --seed "$SD_BIND:$(node_port 0)" --seed "$SD_BIND:$(node_port 1)" "$(node_dir "$i")" \
    </dev/null >>"$(node_log "$i")" 2>&1 &
  echo $! >"$SD_STATE/node$i.pid"
  wait_until "$SD_START_TIMEOUT" "the witness to answer" port_open "$(node_port "$i")"
}
# field NODE COMMAND PYTHON: of the JSON answer `d`.
field() { dog_on "$1" --json $2 2>/dev/null | "$SD_PYTHON" -c "import json, sys; d = json.load(sys.stdin); print($3)"; }
node_is() { [[ $(field "$1" 'node list' "[n['state'] for n in d if n['address'].endswith(':$(node_port "$2")')][0]") == "$3" ]]; }
voters() { [[ $(field "$1" 'node list' "sum(n['voter'] for n in d)") == "$2" ]]; }
write_data() { dog_on "$1" vdi write "$2" <"$work/data"; }
reads_back() { dog_on "$1" vdi read "$2" 0 1M | cmp - "$work/data"; }
recovery_is_over() { [[ $(field "$1" 'cluster info' "d['recovering']") == False ]]; }
no_leader() { [[ $(field "$1" 'cluster info' "d['status']") == 'no majority' ]]; }
stores_nothing() { [[ -z $(find "$(node_dir "$1")" -path '*/obj/*' -type f 2>/dev/null | head -n 1) ]]; }

phase "Two nodes and a witness"
SD_NODES=3
check "node 0 starts" start_node 0
check "node 1 starts" start_node 1
check "the witness starts" start_witness 2
check "all three join" wait_until 30 "three members" sees_nodes 0 3
check "the cluster is formatted with two copies" dog_on 0 cluster format -c 2
check "all three vote" wait_until 20 "three voters" voters 0 3
check "a disk is created" dog_on 0 vdi create disk 64M
check "and written" write_data 0 disk
check "node 1 is killed" kill_node 1
check "input and output go on" reads_back 0 disk
check "writing too" write_data 0 disk
check "node 1 is down, and keeps its share" wait_until 20 "its grace time" node_is 0 1 'down (grace)'
check_exit 6 'is down' "dog cluster check says so" dog_on 0 cluster check
check "node 1 returns" start_node 1
check "the cluster becomes healthy" wait_healthy 0
check "the witness is a monitor too" wait_until 30 "its /healthz" curl -sf --max-time 10 "http://127.0.0.1:$(( SD_BASE_PORT + 30 ))/healthz"
check "node 0 is killed" kill_node 0
check "input and output go on through node 1" reads_back 1 disk
check "the witness holds no data" stores_nothing 2

phase "No majority"
check "the witness is killed too" kill_node 2
check_exit 64 'add --witness' "its directory does not become a mere monitor's" timeout 20 "$shepherd" -p 0 "$(node_dir 2)"
check_exit 64 'needs --witness' "nor are a witness's options ignored" timeout 20 "$shepherd" -p 0 -l "$SD_BIND" "$work/new"
check "node 1 sees that it is alone" wait_until 20 "no majority" no_leader 1
check "and stops serving when its lease ends" wait_until 20 "its lease to end" grep -q 'not serving: a majority of the cluster cannot be reached' "$(node_log 1)"
check_exit 0 'no lease' "dog node info answers, and says why it does not serve" dog_on 1 node info
check_exit 0 "Waiting for: +\S+ \(127.0.0.1:$(node_port 0)\), a voter" "dog cluster info names whom it waits for" dog_on 1 cluster info
check_exit 6 'no leader' "dog cluster check ends with 6" dog_on 1 cluster check

phase "dog cluster recover force"
check_exit 64 'there will be two clusters' "it warns, and asks for --yes" dog_on 1 cluster recover force
check "an operator makes node 1 go on alone" wait_until 20 "the order to be taken" dog_on 1 cluster recover force --yes
check "it serves" wait_until 20 "it to serve" reads_back 1 disk
check "and can be written" write_data 1 disk
SD_SHEEP_ARGS="--seed $SD_BIND:$(node_port 1)" check "node 0 comes back with its directory" start_node 0
check "it is up" wait_until 30 "two members" sees_nodes 1 2
check "what was written is there, through it" wait_until 30 "the data" reads_back 0 disk

phase "dog node drain"
SD_NODES=4
for node in 2 3; do
  rm -rf "$(node_dir $node)"
  SD_SHEEP_ARGS="--seed $SD_BIND:$(node_port 1)" check "node $node joins as a new one" start_node $node
done
check "four are up" wait_until 30 "four members" sees_nodes 1 4
check "node 3 is to be drained" dog_on 1 node drain "127.0.0.1:$(node_port 3)"
check "its data moves away, and its vote" wait_until 60 "node 3 to be drained" node_is 1 3 'up, drained'
check "it serves meanwhile" reads_back 3 disk
check "it stops" stop_node 3
check "it leaves the list" wait_until 30 "a list without it" eval '! dog_on 1 node list | grep -w "127.0.0.1:$(node_port 3)"'
check "everything is there" reads_back 0 disk

phase "A node is given up that had the only copies"
check "a disk with one copy is created" dog_on 0 vdi create single 96M --copies 1
test_data 96M >"$work/single"
check "and written" eval 'dog_on 0 vdi write single <"$work/single"'
check "node 2 is killed" kill_node 2
check "it is given up" wait_until 20 "the order to be taken" dog_on 0 cluster recover force --yes
check "the cluster gets over it" wait_until 60 "recovery to end" recovery_is_over 0
check_exit 6 DATA_LOST "dog cluster check says what is lost" dog_on 0 --json cluster check
check_exit '[1-9]' '' "what is lost cannot be read" eval 'dog_on 0 vdi read single | cmp - "$work/single"'
check_exit 0 'could not be read' "what is left can be saved" eval 'dog_on 0 vdi read single --skip-lost >"$work/rest"'
check "it is as it was, and zeros are in place of the rest" "$SD_PYTHON" -c '
import sys
whole, rest = (open(name, "rb").read() for name in sys.argv[1:])
parts = [(whole[at:at + (4 << 20)], rest[at:at + (4 << 20)]) for at in range(0, len(whole), 4 << 20)]
lost = sum(not any(r) for w, r in parts)
sys.exit(not (0 < lost < len(parts) and len(rest) == len(whole) and all(w == r or not any(r) for w, r in parts)))' "$work/single" "$work/rest"
check "it can be written again" eval 'dog_on 0 vdi write single <"$work/single"'
check "and is there" eval 'dog_on 0 vdi read single | cmp - "$work/single"'
check "nothing is lost any more" dog_on 0 vdi check single

phase "A node is rebuilt at the address of another"
rebuild() { rm -rf "$(node_dir 2)" && start_node 2 && wait_until 30 "three members" sees_nodes 0 3; }
listed() { [[ $(field 0 'node list' 'len(d)') == "$1" ]]; }
check "a third node is there, and holds nothing alone" eval 'dog_on 0 vdi delete single && rebuild && wait_until 60 "a list of three" listed 3'
check "recovery waits" dog_on 0 cluster recover disable
check "the node dies" eval 'kill_node 2 && wait_until 30 "two members" sees_nodes 0 2'
check "and comes back as a new one" rebuild
check_exit '[06]' NODE_SUPERSEDED "dog cluster check tells the two apart" dog_on 0 --json cluster check
check_exit 64 'use the node ID' "the healthy one is not drained in place of the dead" dog_on 0 node drain "127.0.0.1:$(node_port 2)"
check "the dead one leaves the list by itself" eval 'dog_on 0 cluster recover enable && wait_until 60 "a list of three" listed 3'

check_exit 5 'node .nonsense. not found' "a name that is none is refused" dog_on 1 node drain nonsense
check_exit 0 '90 seconds' "the grace time can be set" dog_on 1 cluster grace 90s
check_exit 64 'not a duration' "and nonsense is refused" dog_on 1 cluster grace soon
summary
