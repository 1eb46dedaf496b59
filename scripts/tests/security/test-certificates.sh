#!/usr/bin/env bash
# The life cycle of certificates: renewal, root replacement, revocation and expiry warnings. It runs the commands of
# docs/security.md, and those that the warnings print, against real nodes, a witness, a monitor and QEMU.
#
#   scripts/tests/security/test-certificates.sh [--keep] [--preset NAME]
# shellcheck disable=SC2317  # most functions are called through `check` or by the commands of the page
set -uo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../lib.sh"
read_options "" "$@"
need_binaries
private_cluster certificates
cd "$SD_STATE" || exit 1
SD_STATE=$(pwd -P)
SD_SHEEP_ARGS+=" --journal-size 32 --poll-us 0"
unset SHEEPDOG_CLUSTER_KEY SHEEPDOG_TLS_CERTIFICATES
witness=$SD_BIND:$(node_port 5)
page_port=$(node_port 7)

dog() { dog_on 0 "$@"; }
# Each host of the page is a directory in hosts/.
scp() { local host=hosts/${*: -1}; host=${host%%:*}; mkdir -p "$host" && cp "${@:1:$#-1}" "$host/"; }

# run_page HEADING N: runs the Nth sh block under that heading, and stops at the first command that fails.
run_page() {
  local line lines
  mapfile -t lines < <(awk -v heading="## $1" -v wanted="$2" '
    /^## / { here = $0 == heading }
    /^ *```/ { inside = here && /```sh/ && ++block == wanted; next }
    inside' "$SD_ROOT/docs/security.md" | sed -E "s/10\.0\.0\.[0-9]+/$SD_BIND/")
  (( ${#lines[@]} )) || { echo "docs/security.md has no block $2 under '$1'"; return 1; }
  for line in "${lines[@]}"; do eval "$line" || return 1; done
}

names_in() { openssl x509 -in "$1" -noout -ext subjectAltName | tail -n 1 | tr -d ' '; }
has_names() { [[ $(names_in "$1") == "$2" ]] || { names_in "$1"; return 1; }; }
issue() { dog security issue "$@" --ca ca; }
findings() { dog cluster check 2>&1 || true; }  # findings make it exit with 6; callers check the text
reports() { grep -Eq -- "$1" <<<"$(findings)"; }
announces() { wait_until 20 "a finding like '$1'" reports "$1" || { findings; return 1; }; }
is_healthy() { wait_healthy 0 20 || { findings; return 1; }; }
logs() { wait_until 20 "a line like '$2' in $1" grep -Eq -- "$2" "$1"; }
monitor_says() { grep -Eq -- "$2" <<<"$(curl -sf "http://$SD_BIND:$page_port$1")"; }
monitor_is_content() { monitor_says /metrics '^sheepdog_cluster_answers 1' && ! monitor_says /metrics 'severity="(warning|error)"'; }

# follow_advice PATTERN: runs the first command in backticks that follows PATTERN in the findings.
follow_advice() {
  local command
  command=$(findings | grep -oP -- "$1"'[^\x60]*\x60\K[^\x60]+' | head -n 1)
  [[ $command == "dog security "* ]] || { findings; return 1; }
  (cd / && eval "$command")
}

shepherds=()
start_shepherd() {  # name, options
  local name=$1; shift
  "$SD_BIN/shepherd" -b "$SD_BIND" --seed "$SD_BIND:$(node_port 0)" --tls-certificates "hosts/$name" \
    --heartbeat-interval 0.3 --failure-timeout 0 "$@" "$name.dir" >"$name.log" 2>&1 &
  shepherds+=($!)
}
stop_shepherds() { kill "${shepherds[@]}"; wait "${shepherds[@]}"; shepherds=(); }

# A guest that loads its certificates once, like QEMU, and reconnects.
guest='' offset=0
start_guest() {
  rm -f guest.in && mkfifo guest.in && exec 7<>guest.in
  timeout 300 qemu-io --object "tls-creds-x509,dir=hosts/host1,id=tls0,endpoint=client" --image-opts \
    "driver=nbd,host=$SD_BIND,port=$(node_nbd_port 0),export=web1,tls-creds=tls0,reconnect-delay=30" <&7 >guest.out 2>&1 &
  guest=$!
  guest_writes
}
guest_writes() {
  offset=$(( offset + 512 ))
  echo "write $offset 512" >&7
  logs guest.out "wrote 512/512 bytes at offset $offset" || { cat guest.out; return 1; }
}
stop_guest() { echo quit >&7; wait "$guest"; }
restart_guest() { stop_guest && start_guest; }

start_host() { start_node "$1" --tls-certificates "hosts/node$(( $1 + 1 ))" "${@:2}"; }
reloads() { grep -c 'keys have changed and were reloaded' "$(node_log "$1")"; }
has_reloaded() { (( $(reloads "$1") > $2 )); }
# reloading "NODES" COMMAND...: runs the command, and waits until these nodes have loaded new files.
reloading() {
  local i nodes=$1 before=(); shift
  for i in $nodes; do before[i]=$(reloads "$i"); done
  "$@" || return 1
  for i in $nodes; do wait_until 10 "node $i to reload" has_reloaded "$i" "${before[i]}" || return 1; done
}
all_work() { is_healthy && guest_writes && wait_until 20 "the monitor" monitor_is_content; }
start_over() { stop_all; rm -rf ca hosts node[0-9]* ./*.dir; }

phase "Issuing again renews"
check "a CA with a node" dog security init ca --days 400
check "the default validity ends with the root" issue node rack --address "$SD_BIND" --address rack.example --address ::1
has_optional_key_usage() { openssl x509 -in "$1" -noout -ext keyUsage | grep -x "X509v3 Key Usage: *"; }
check "the key usage is not critical, which QEMU 10.0 would reject" has_optional_key_usage ca/rack/server-cert.pem
issue node rack --address "$SD_BIND" --address rack.example --address ::1 --days 0 >/dev/null
names=$(names_in ca/rack/server-cert.pem)
renews() { issue node rack "$@" && has_names ca/rack/server-cert.pem "$names" && starts_with ca/rack; }
starts_with() { "$sheep" --check -b "$SD_BIND" --tls-certificates "$1" "$work/unused"; }
check_exit 2 "expired on .*dog security issue node rack --ca $SD_STATE/ca" "an expired certificate is refused, with the remedy" starts_with ca/rack
check "its renewal keeps the id and the addresses" renews --days 100
rm -r ca/rack
check "also when the old files are gone" renews --days 100
rm ca/rack/server-key.pem; : >ca/rack/server-cert.pem; : >ca/rack/ca-cert.pem.new
check "or half written" renews --days 100
dog security revoke rack --ca ca >/dev/null
check "or revoked" renews --days 100
check "--out writes a second directory" renews --days 100 --out elsewhere
check "with the same identity" has_names elsewhere/server-cert.pem "$names"
if (( EUID == 0 )) && chown 65534:65534 elsewhere/* 2>/dev/null; then
  issue node rack --days 100 --out elsewhere >/dev/null
  check_exit 0 '^65534 600$' "replaced files keep their owner" stat -c '%u %a' elsewhere/server-key.pem
fi
as_release_0_1() { sed -i 's/ addresses=.*//' ca/issued; }
as_release_0_1
check "a CA of release 0.1.0 takes the addresses from the old certificate" renews --days 100
as_release_0_1; rm -r ca/rack
check_exit 1 'pass --address' "and asks for them if that is gone" issue node rack --days 100
issue node rack --days 100 --address other.example >/dev/null
check "--address replaces only the addresses" has_names ca/rack/server-cert.pem "${names%%,*},DNS:other.example"
has_new_id() { issue node rack --new-id && [[ $(names_in ca/rack/server-cert.pem) == URI:*,DNS:other.example ]] && ! has_names ca/rack/server-cert.pem "${names%%,*},DNS:other.example"; }
check "--new-id replaces only the id" has_new_id
check_exit 0 'rack .* superseded' "the list marks renewed certificates" "$dog" security list --ca ca
issue client brief --days 3 >/dev/null
check_exit 0 'brief .* expiring' "and those that expire soon" "$dog" security list --ca ca
check_exit 1 'name of a node' "another role cannot overwrite a node's files" issue client rack --days 100
check_exit 1 'reserved' "nor a holder the CA's files" issue client root-2.key --days 100
check_exit 1 'not a host name' "an address cannot corrupt the CA's records" issue node odd --days 100 --address $'a\nb'
check_exit 1 'omit --days' "a certificate cannot outlive the root" issue admin alice --days 500
names=$(names_in ca/rack/server-cert.pem)
dog security rotate ca >/dev/null
check_exit 9 'dog security issue node rack --ca ca' "the old root stays while a holder depends on it" dog security rotate ca --finish
check "unless that is forced" dog security rotate ca --finish --force
check "the node that was left behind can still be renewed" renews
start_over

phase "The manual: certificates"
start_hosts() { start_host 0 && start_host 1 && start_host 2; }
check "the CA and its certificates" run_page "Use certificates" 1
check "three nodes start" start_hosts || exit 1
check "the cluster is formatted" run_page "Use certificates" 2 || exit 1
start_shepherd mon1 --port "$page_port"
check "a guest writes" start_guest
check "a node's certificate is renewed" reloading 0 run_page "Renew a certificate" 1
cp ca/node3/* hosts/node2/
check "a running node rejects another node's certificate" announces "node $SD_BIND:$(node_port 1): .*previous ones stay in use.*certificate of node node3"
check "and logs that" logs "$(node_log 1)" 'previous ones stay in use.*not of id'
check "the printed command works" follow_advice 'not of id'
check "and its files are accepted" reloading 1 deploy node2
dog security init other-ca >/dev/null
cp other-ca/ca-cert.pem hosts/node2/
check "a running node rejects roots that would lock it out" announces 'does not verify against ca-cert.pem'
deploy node2
check "dog, the nodes, the monitor and the guest work" all_work

phase "The manual: a new root"
step_of_root() { reloading "$2" run_page "Replace the root certificate" "$1" && all_work; }
check "all work after step 1" step_of_root 1 "0 1 2"
check "after step 2" step_of_root 2 ""
check "the guest is restarted" restart_guest
check "after step 3" step_of_root 3 "0 1 2"
check "after step 4" step_of_root 4 "0 1 2"
check_exit 0 '^1$' "one root is left" grep -c 'BEGIN CERTIFICATE' hosts/node1/ca-cert.pem
restart_first() { stop_node 0 && start_host 0 && all_work; }
check "a node restarts, and the guest reconnects" restart_first
check "the guest's certificate is revoked" reloading "0 1 2" run_page "Revoke a certificate" 1
check "and refused" logs "$(node_log 0)" 'client host1 .*was closed'
kill "$guest"; wait "$guest"
stop_node 2; rm -r "$(node_dir 2)"
start_host 2 --seed "$SD_BIND:$(node_port 0)" >/dev/null 2>&1  # stops by itself
check "a node that has lost its data is told to get a new id" logs "$(node_log 2)" 'renew the certificate with --new-id'
rejoin() {
  wait_until 20 "the node to stop" node_dead 2 && rm -r "$(node_dir 2)" && issue node node3 --new-id && deploy node3 &&
    start_host 2 && wait_until 30 "the new node" sees_nodes 0 3
}
check "and rejoins with it" rejoin
stop_shepherds
start_over

phase "Expiry warnings"
SD_NODES=1
# http_chain LEAF_DAYS INTERMEDIATE_DAYS: http.pem and http.key, from an external CA.
http_chain() {
  local new=(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes)
  "${new[@]}" -subj /CN=top -days 900 -keyout top.key -out top.pem &&
    "${new[@]}" -subj /CN=middle -days "$2" -CA top.pem -CAkey top.key -keyout middle.key -out middle.pem &&
    "${new[@]}" -subj /CN=buckets -days "$1" -CA middle.pem -CAkey middle.key -keyout http.key -out leaf.pem \
      -addext basicConstraints=CA:FALSE && cat leaf.pem middle.pem >http.pem
}
short_revocation_list() {
  : >index.txt
  printf '[ca]\ndefault_ca=own\n[own]\ndatabase=index.txt\ndefault_md=sha256\n' >openssl.cnf
  openssl ca -config openssl.cnf -gencrl -crldays 9 -cert ca/root-1.pem -keyfile ca/root-1.key -out hosts/node1/ca-crl.pem
}
expiring_cluster() {
  dog security init ca && issue node node1 --address "$SD_BIND" --days 2 && cp ca/node1/client-* "$work/" &&
    issue node node1 --days 3 && issue node arbiter --days 4 && issue monitor mon1 --days 5 &&
    issue client host1 --days 6 && issue admin alice --days 7 && deploy node1 arbiter mon1 host1 &&
    cp "$work"/client-* hosts/node1/ && short_revocation_list && http_chain 10 11 &&
    start_host 0 --http-port "$(node_port 8)" --http-cert http.pem --http-key http.key || return 1
  start_shepherd arbiter --witness --listen "$witness" --port 0
  start_shepherd mon1 --port "$page_port"
  wait_until 30 "the witness" sees_nodes 0 2 && dog cluster format -c 1 --secure && dog vdi create web1 4M &&
    dog vdi acl web1 allow host1 && start_guest
}
check "a cluster in which everything expires soon" expiring_cluster || exit 1
expiry_of() { date -u -d "$(openssl x509 -in "$1" -noout -enddate | cut -d= -f2)" +%F; }
# announced OWNER LOG WHAT DATE
announced() { announces "^warning: $1: (.*; )?$3 expires on $4" && logs "$2" "warning.* $3 expires on $4"; }
node="node $SD_BIND:$(node_port 0)" log=$(node_log 0)
for side in server client; do
  file=$SD_STATE/hosts/node1/$side-cert.pem
  check "the node's $side certificate" announced "$node" "$log" "certificate $file .node node1." "$(expiry_of "$file")"
done
check "its revocation list" announced "$node" "$log" "revocation list $SD_STATE/hosts/node1/ca-crl.pem [^;]*" 20
check "--http-cert" announced "$node" "$log" "certificate $SD_STATE/http.pem .CN=buckets." "$(expiry_of leaf.pem)"
check "its intermediate" announced "$node" "$log" "intermediate certificate $SD_STATE/http.pem .CN=middle." "$(expiry_of middle.pem)"
check "the witness's" announced "node $witness" arbiter.log "certificate $SD_STATE/hosts/arbiter/server-cert.pem .node arbiter." "$(expiry_of ca/arbiter/server-cert.pem)"
check "the guest's" announced "$node" "$log" "the certificate presented by client host1" "$(expiry_of ca/host1/client-cert.pem)"
check "the monitor's" announced "$node" "$log" "the certificate presented by monitor mon1" "$(expiry_of ca/mon1/client-cert.pem)"
check "dog's own" announces "^warning: dog: certificate $SD_STATE/ca/alice/client-cert.pem .admin alice. expires"
check "which the node logs too" logs "$log" 'presented by admin alice expires'
check_exit 6 "$node: .*presented by client host1" "another node reports all of that under the right name" "$dog" -a "$witness" cluster check
check "the monitor alerts about the witness" logs mon1.log "alert: warning KEYS: node $witness: certificate"
check "and about itself" logs mon1.log "alert: warning KEYS: monitor: certificate $SD_STATE/hosts/mon1/client-cert.pem"
keys_series() { curl -sf "http://$SD_BIND:$page_port/metrics" | grep 'code="KEYS"' | sort | uniq -u | wc -l; }
check_exit 0 '^3$' "its metrics have one series each for the node, the witness and itself" keys_series
for holder in 'revocation list' 'node1/server-cert.pem' 'arbiter/server-cert.pem' 'by client host1' 'by monitor mon1' 'dog: certificate'; do
  check "the command printed for '$holder' works" follow_advice "$holder"
done
install_renewed() { deploy node1 arbiter mon1 host1 && http_chain 100 100 && restart_guest; }
check "the new files are installed" install_renewed
check "no warning is left" all_work
stop_guest
stop_shepherds
start_over

phase "An expiring root"
expiring_root() {
  dog security init ca --days 20 && issue node node1 --days 19 && issue admin alice --days 19 && deploy node1 &&
    start_host 0 && dog cluster format -c 1 --nodes 1
}
check "a cluster whose root expires soon" expiring_root
root="root certificate $SD_STATE/hosts/node1/ca-cert.pem"
check "the root is announced" announced "$node" "$log" "$root [^;]*" "$(expiry_of ca/root-1.pem)"
check "the printed command adds a root" follow_advice "$root"
check "the node loads it" reloading 0 deploy node1
check "the certificates are renewed as printed" follow_advice 'dog: certificate'
check "the node's too" follow_advice 'server-cert.pem'
check "the node loads it" reloading 0 deploy node1
check "the printed command removes the old root" follow_advice "$root"
deploy node1
check "no warning is left" is_healthy
start_over

phase "The manual: a cluster key"
unset SHEEPDOG_TLS_CERTIFICATES
SD_NODES=3
start_with_key() { local i; for i in 0 1 2; do start_node $i --cluster-key cluster.key || return 1; done; }
check "the key" run_page "Use a cluster key" 1
check "three nodes start" start_with_key
check "the cluster is formatted, and a client gets a key" run_page "Use a cluster key" 2
check "the nodes stop" stop_all

summary
