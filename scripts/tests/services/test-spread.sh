#!/usr/bin/env bash
# S3 and Swift with buckets in several catalogs, on three real nodes: the share of the work, requests that span catalogs, the relay,
# takeovers and handovers, and bodies that do not match their rows.
#
#   scripts/tests/services/test-spread.sh [--keep] [--preset NAME]
set -uo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../lib.sh"
read_options "" "$@"
need_binaries
private_cluster test-spread
export AWS_EC2_METADATA_DISABLED=true AWS_CONFIG_FILE=/dev/null AWS_SHARED_CREDENTIALS_FILE=/dev/null

http_base=$(( SD_BASE_PORT + 56 ))
start_serving() { local i; for i in "$@"; do start_node "$i" --http-port $(( http_base + i )) || return 1; done; }
client() { "$SD_PYTHON" "$SD_ROOT/scripts/tests/services/test-spread.py" "$dog" "$SD_BIND" "$SD_BASE_PORT" $http_base "$@"; }
start_cluster() {
  start_serving 0 1 2 && dog_on 0 cluster format --nodes 3 && wait_until 60 "the S3 gateway" dog_on 0 http user list &&
    dog_on 0 http user add alice --access-key alice --secret-key secret
}
return_under_load() {
  client handover "$1" "$work/loaded" &
  local load=$!
  wait_until 60 "the load" test -e "$work/loaded" && start_serving "$1" && wait "$load"
}

check "three nodes serve S3" start_cluster || exit 1
run_quietly client share
if (( code == 0 )); then pass "with six busy buckets no node does more than half of the catalog work: $output"; else fail "the work is shared" "$output"; fi
check "copies between catalogs keep bytes, ETag and parts" client copies
check "Swift's large objects, COPY and bulk delete span catalogs" client swift
check "listings, limits and the removal of a key span catalogs" client accounts
check "a bucket that is created again in another catalog is found through every node" client recreate
check "the relay passes pipelined, chunked and refused requests" client relay
check "the admin channel refuses bad input" client admin
check "a body that does not match its row is refused and named" client foreign
node=$(client holder 1)
check "a request to a paused holder is served by its successor" client paused "$node" "$(node_pid "$node")"
check "the holders spread again" client spread
node=$(client holder 2)
kill_node "$node"
check "a node that returns gets a catalog, and no request fails" return_under_load "$node"
check "all nodes stop cleanly" stop_all
summary
