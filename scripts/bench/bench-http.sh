#!/usr/bin/env bash
# How fast the object store is on one node: PUT and GET of 4 KB, 1 MB and 64 MB, and a listing of 1,000 keys out of many; beside it the same
# bytes over NBD.
#
#   scripts/bench-http.sh [--seconds N] [--keys N] [--growth] [--keep] [--preset NAME]
#     --growth    only the CPU time of a small PUT at 20,000 and at 200,000 random keys
set -uo pipefail
source "$(dirname "$(realpath "${BASH_SOURCE[0]}")")/../lib.sh"
seconds=5 keys=100000 growth=0
read_options "--seconds=seconds --keys=keys --growth!=growth" "$@"
need_binaries
private_cluster bench-http
SD_NODES=1
port=$(( SD_BASE_PORT + 56 ))
(( ! growth )) || SD_SHEEP_ARGS+=" --poll-us 0"  # polling would count as CPU time
start_node 0 --http-port "$port" || exit 1
wait_until "$SD_HEALTH_TIMEOUT" "the node to be up" sees_nodes 0 1 && format_cluster 1 || exit 1
wait_until 20 "the object store" eval "[[ \$(curl -s -o /dev/null -w '%{http_code}' http://$SD_BIND:$port/) == 200 ]]" || exit 1
dog_on 0 http user add bench --access-key bench --secret-key bench >/dev/null || exit 1
if (( growth )); then
  "$SD_PYTHON" "$SD_ROOT/scripts/bench/http-load.py" "$SD_BIND" "$port" 0 200000 "$(node_pid 0)"
  exit
fi
"$SD_PYTHON" "$SD_ROOT/scripts/bench/http-load.py" "$SD_BIND" "$port" "$seconds" "$keys"
dog_on 0 vdi create nbd 1G >/dev/null
for rw in write read; do
  fio --name=nbd --ioengine=nbd --uri="$(nbd_uri 0 nbd)" --rw=$rw --bs=1M --iodepth=8 --size=1G --time_based --runtime="$seconds" \
    --output-format=json --output="$SD_STATE/fio.json" >/dev/null || die "fio failed"
  "$SD_PYTHON" -c "import json, sys; print('%-22s %8.0f MB/s' % ('NBD 1 MB $rw', json.load(open(sys.argv[1]))['jobs'][0]['$rw']['bw'] / 1000))" "$SD_STATE/fio.json"
done
echo "memory of the node: $(awk '/VmRSS/ { printf "%d MB", $2 / 1024 }' "/proc/$(node_pid 0)/status" 2>/dev/null)"
