#!/usr/bin/env bash
# Lifecycle rules, object lock, policy variables and --http-anonymous, on three real nodes.
#
#   scripts/test-s3-features.sh [--keep] [--preset NAME]
set -uo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "$(realpath "${BASH_SOURCE[0]}")")/../../lib.sh"
read_options "" "$@"
need_binaries
SD_NODES=3
private_cluster test-s3-features
export AWS_EC2_METADATA_DISABLED=true AWS_CONFIG_FILE=/dev/null AWS_SHARED_CREDENTIALS_FILE=/dev/null

http_port() { echo $(( SD_BASE_PORT + 56 + $1 )); }
url() { echo "${2:-http}://$SD_BIND:$(http_port "$1")"; }
features() { "$SD_PYTHON" "$SD_ROOT/scripts/tests/services/test-s3-features.py" "$1" "$(url 0)" "$(url 1)"; }
get() { curl -sS --fail -m 60 --cacert "$work/http.pem" "$@"; }
denied() { [[ $(get -w '%{http_code}' "$@") == 403 ]]; }
keys=(--cluster-key "$work/cluster.key" --http-cert "$work/http.pem" --http-key "$work/http.key")

make_keys() {
  "$dog" security key "$work/cluster.key" &&
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=buckets \
      -addext "subjectAltName=IP:$SD_BIND" -keyout "$work/http.key" -out "$work/http.pem"
}
# Only node 0 serves unsigned requests.
start_all() {
  local i anonymous=(--http-anonymous)
  for i in $(all_nodes); do
    start_node "$i" --http-port "$(http_port "$i")" --http-lifecycle-day 1 "${keys[@]}" --allow-plain "${anonymous[@]}" ||
      return 1
    anonymous=()
  done
  wait_until "$SD_HEALTH_TIMEOUT" "all nodes" sees_nodes 0 "$SD_NODES"
}
add_users() {
  local user
  wait_until 60 "the gateway" dog_on 0 http user list || return 1
  for user in alice bob; do dog_on 0 http user add $user --access-key $user --secret-key secret-of-$user || return 1; done
}
unsigned_example() {
  get "$(url 0)/" && get -X PUT "$(url 0)/$1" && get -X PUT "$(url 0)/$1/key" -d "data" &&
    [[ $(get "$(url 0)/$1/key") == data && $(get "$(url 0)/") == *"<Name>$1</Name>"* ]] &&
    denied "$(url 1)/$1/key" && denied "$(url 2)/$1/key" && get -X DELETE "$(url 0)/$1/key" && ! get "$(url 0)/$1/key"
}

phase "Three nodes"
check "keys are made" make_keys || exit 1
export SHEEPDOG_CLUSTER_KEY=$work/cluster.key
check "a cluster starts, with two users" eval 'start_all && format_cluster 3 && add_users' || exit 1

phase "Signed requests"
check "no S3 request removes a locked version" features locks
check "every kind of upload gets the default retention" features default_retention
check "no Swift request removes or changes a locked version" features swift_locks
check "an upload that began before the lock cannot replace the version" features slow_upload
check "lifecycle rules remove what they select and nothing else" features lifecycle
check "policy variables give each user a folder" features variables

phase "Unsigned requests"
for bucket in one two three; do
  check "curl creates and uses the bucket $bucket, only through the node with the option" unsigned_example $bucket
done
check "other users' buckets stay closed" features anonymous

phase "After a crash"
check "all nodes are killed and start again" eval 'kill_all; start_all && wait_healthy 0' || exit 1
check "locks and lifecycle rules are still in force" features after_restart

phase "A secure cluster"
check "unsigned HTTPS works before" wait_until 60 "the bucket" get "$(url 0 https)/one"
check "the cluster becomes secure" dog_on 0 cluster secure on --force
check "unsigned requests are refused from then on" wait_until 60 "a refusal" denied "$(url 0 https)/one"
check "and create no bucket" denied -X PUT "$(url 0 https)/four"
check_exit '[1-9][0-9]?' 'http-anonymous cannot be used' "a node that requires authentication refuses the option" \
  timeout 60 "$sheep" -b "$SD_BIND" -p "$(node_port 3)" --http-port "$(http_port 3)" "${keys[@]}" --http-anonymous "$work/node"
summary
