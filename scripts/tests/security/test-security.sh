#!/usr/bin/env bash
# Who gets in, and who does not: real clients with shared keys and with certificates against real nodes, and everybody that must be refused,
# with what each side is told. All that three nodes and their clients say to each other is recorded, and searched for what was written.
#
#   scripts/tests/security/test-security.sh [--keep] [--preset NAME]
set -uo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/../../lib.sh"
read_options "" "$@"
need_binaries
private_cluster security
cd "$SD_STATE" || exit 1
address=$SD_BIND
log=$(node_log 0)
logged() { grep -Eq -- "$1" "$log"; }
is_logged() { wait_until 5 "a line like '$1'" logged "$1"; }
helper() { "$SD_PYTHON" "$SD_ROOT/scripts/tools/security-client.py" "$@"; }
with_key() { local file=$1; shift; SHEEPDOG_CLUSTER_KEY=$file "$dog" -a "$address" -p "$(node_port 0)" "$@"; }
with_certificate() { local of=$1; shift; env -u SHEEPDOG_CLUSTER_KEY "$dog" --tls-certificates "$of" -a "$address" -p "$(node_port 0)" "$@"; }
# qemu_io CREDENTIALS NODE DISK COMMAND...
qemu_io() {
  local credentials=$1 node=$2 disk=$3 args=() command; shift 3
  for command in "$@"; do args+=(-c "$command"); done
  timeout 20 qemu-io --object "$credentials,id=tls0,endpoint=client" "${args[@]}" \
    --image-opts "driver=nbd,host=$address,port=$(node_nbd_port "$node"),export=$disk,tls-creds=tls0"
}

phase "One key for all: three nodes, secure from the first moment on"
check "a cluster key is made" "$dog" security key cluster.key
check_exit 1 'cannot create' "and no file is written over" "$dog" security key cluster.key
check "only its owner can read it" eval '[[ $(stat -c %a cluster.key) == 600 ]]'
export SHEEPDOG_CLUSTER_KEY=$SD_STATE/cluster.key
helper capture "$SD_STATE/stop-capture" marked-plaintext "$SD_BASE_PORT" >capture.out 2>&1 &
capture=$!
http_port() { echo $(( SD_BASE_PORT + 56 + $1 )); }
new_http_certificate() {
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=buckets -addext "subjectAltName=IP:$address" \
    -keyout http.key -out http.pem
}
start_three() {
  local i
  for i in 0 1 2; do
    start_node $i --cluster-key cluster.key --journal-size 32 --data-plane udp \
      --http-port "$(http_port $i)" --http-cert http.pem --http-key http.key --http-tls allow || return 1
  done
  for i in 0 1 2; do wait_until "$SD_HEALTH_TIMEOUT" "node $i to see all" sees_nodes $i 3 || return 1; done
}
check "a certificate for the object store" new_http_certificate
check "three nodes with the key find each other" start_three || exit 1
check "they are formatted, and take nothing without a key from then on" eval 'dog_on 0 cluster format --secure -c 3 && wait_healthy 0'
check_exit 0 'is secure.*You are the cluster key' "dog cluster secure says so" eval 'dog_on 1 cluster secure | xargs'
check "a disk" dog_on 0 vdi create disk 64M
check "a client's key is made from the cluster's" "$dog" --cluster-key cluster.key security issue client vm1
check "and one for a monitor" "$dog" --cluster-key cluster.key security issue monitor graphs
vm1=$(cut -d: -f1 vm1/keys.psk)
uri="nbds://$vm1@$address:$(node_nbd_port 1)/disk?tls-psk-file=$SD_STATE/vm1/keys.psk"
psk="tls-creds-psk,dir=$SD_STATE/vm1,username=$vm1"
check_exit 1 'has no access to a VDI' "a client that no list names is told so" qemu_io "$psk" 0 disk 'read 0 4k'
check "the disk's list names it" dog_on 0 vdi acl disk allow vm1
head -c 1M /dev/zero | tr '\0' m | sed 's/mmmmmmmmmmmmmmmm/marked-plaintext/g' >marked
check "QEMU writes and reads" qemu_io "$psk" 0 disk 'write -P 0xab 8M 1M' flush 'read -P 0xab 8M 1M'
check "nbdcopy writes marked data" nbdcopy marked "$uri"
check "nbdinfo and nbdcopy read it back" eval 'nbdinfo --size "$uri" && nbdcopy "$uri" copy && cmp -n 1048576 marked copy'
check "dog reads it through another node" eval 'dog_on 2 vdi read disk 0 1M | cmp marked -'
check "what was written is on the disks" eval 'grep -lr marked-plaintext "$SD_STATE"/node*/ >/dev/null'
check "nodes carried it by datagrams" eval 'grep -q "the UDP transport to .* is up" "$SD_STATE"/node*.log'

phase "The object store"
https() { local i=$1 path=$2; shift 2; curl -sS --fail -m 30 --cacert http.pem "https://$address:$(http_port "$i")$path" "$@"; }
aws_on() {
  local i=$1; shift
  HOME=$work AWS_ACCESS_KEY_ID=ALICE AWS_SECRET_ACCESS_KEY=marked-plaintext AWS_DEFAULT_REGION=us-east-1 AWS_EC2_METADATA_DISABLED=true \
    aws --ca-bundle http.pem --endpoint-url "https://$address:$(http_port "$i")" "$@"
}
for i in 0 1 2; do check "node $i serves by TLS" wait_until 60 "the object store" https $i /; done
check "dog makes a user with a marked secret, and a bucket" eval '
  dog_on 0 http user add alice --access-key ALICE --secret-key marked-plaintext && dog_on 1 bucket create safe --owner alice'
check "aws-cli writes marked data through one node, and reads them through another" eval '
  aws_on 0 s3 cp --quiet marked s3://safe/marked && aws_on 1 s3 cp --quiet s3://safe/marked copy && cmp marked copy'
check "a policy lets everybody read who comes by TLS" aws_on 2 s3api put-bucket-policy --bucket safe --policy '{"Statement": {"Effect": "Allow",
  "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::safe/*", "Condition": {"Bool": {"aws:SecureTransport": "true"}}}}'
for i in 0 1 2; do check "it holds at node $i" eval 'https $i /safe/marked | cmp marked -'; done
check_exit 0 'storage-url: https://' "clients of Swift are sent on by TLS" https 1 /auth/v1.0 -i -H 'X-Auth-User: alice' -H 'X-Auth-Key: marked-plaintext'
check_exit 0 'requires TLS' "a secure cluster refuses plain HTTP, whatever the node allows" curl -s "http://$address:$(http_port 0)/safe/marked"
check "the node says so too" is_logged 'S3 gateway refused a connection.*did not use TLS'
check "a new certificate is used without a restart" eval 'new_http_certificate && wait_until 30 "the new certificate" https 0 /'
check_exit 2 'needs a certificate' "a node with a key does not serve plain HTTP unasked" \
  "$sheep" --check -b "$address" --cluster-key cluster.key --http-port 8000 "$SD_STATE/node9"

phase "Who is refused"
check_exit 1 'TLS|require' "an NBD client without TLS" nbdinfo "$(nbd_uri 0 disk)"
check "which gets no export by any option, and no way around TLS" helper downgrade "$address" "$(node_nbd_port 0)"
check_exit 1 'authentication required' "dog without a key" env -u SHEEPDOG_CLUSTER_KEY "$dog" -a "$address" -p "$(node_port 0)" vdi list
check "the node says so too" is_logged 'refused a client without a key'
"$dog" security key other.key >/dev/null
check_exit 2 'rejected our' "dog with another cluster's key" with_key other.key vdi list
check "the node says so too" is_logged 'refused a connection.*no trusted key'
check_exit 1 'monitor graphs may not' "a monitor that wants to change something" with_key graphs/keys.psk vdi delete disk
check "it may look" with_key graphs/keys.psk vdi list
check_exit 1 'client vm1 may not' "a client that wants to list the nodes" with_key vm1/keys.psk node list
check "it may read its disk" eval 'with_key vm1/keys.psk vdi read disk 0 1M | cmp marked -'
check_exit 2 'version' "TLS 1.1" helper old-tls "$address" "$(node_port 0)"
check "the node says so too" is_logged 'does not use TLS version 1.2'
check_exit 2 'cluster key or a node certificate' "a node with a client's key" timeout 10 "$sheep" -b "$address" -p "$(node_port 9)" --cluster-key vm1/keys.psk "$SD_STATE/node9"
timeout 6 "$sheep" -b "$address" -p "$(node_port 9)" --seed "$address:$(node_port 0)" "$SD_STATE/node9" >node9.log 2>&1
check "a node without a key" is_logged 'authentication required: start that node'
timeout 6 "$sheep" -b "$address" -p "$(node_port 9)" --cluster-key other.key --seed "$address:$(node_port 0)" "$SD_STATE/node9" >node9.log 2>&1
check_exit 0 'rejected our key' "a node with another key is told so" cat node9.log
check "no stranger became a member" sees_nodes 0 3
check "a client that is taken off the list loses its connection" helper cut-off "$uri" "$dog" -a "$address" -p "$(node_port 0)" vdi acl disk deny vm1
check "who did what is in the log" is_logged 'audit +the cluster key: deny VDI .disk. to client vm1'

phase "Attacks by somebody without a key"
own=$(( $(node_port 9) + 1 ))
state() { dog_on 0 --json cluster info | grep -v '"term"' && dog_on 0 -o plain node list && dog_on 0 -o plain vdi list | cut -f 1,2,4,5; }  # USED grows with the honest client's writes
state >before.txt
"$SD_PYTHON" "$SD_ROOT/scripts/tools/security-client.py" record "$address" "$own" introduction >record.out 2>&1 &
recorder=$!
"$sheep" -b "$address" -p "$(node_port 10)" --seed "$address:$(node_port 9)" "$SD_STATE/node10" >node10.log 2>&1 &
keyless=$!
check "what a node without a key says is recorded" wait $recorder
kill $keyless && wait $keyless
check_exit 0 'connections' "he says that and much else, to each port" helper strangers "$address" disk introduction "$(( $(node_port 10) + 1 ))" \
  "$(node_port 0)" "$(( $(node_port 0) + 1 ))" "$(node_nbd_port 0)"
check_exit 0 'said again' "he plays back what an admin said" helper replay "$address" "$(node_port 0)" "$own" "$dog" -a "$address" -p "$own" vdi create once 4M
check "the disk that the admin made is there" dog_on 0 vdi delete once
check "and nothing else has changed" eval 'state | diff before.txt -'
phase "What has once harmed nodes that let in anybody, done to every port of all three"
"$dog" security init strange-ca >/dev/null && "$dog" security issue admin stranger --ca strange-ca >/dev/null
members=$(dog_on 0 --json node list | sed -n 's/.*"id": "\(.*\)".*/\1/p' | paste -sd,)
ports=(); for node in 0 1 2; do ports+=("$(( $(node_port $node) + 1 ))" "$(node_port $node)" "$(node_nbd_port $node)"); done
check "an honest client may use the disk" dog_on 0 vdi acl disk allow vm1
helper guest "$uri" 6 >guest.out 2>&1 &
guest=$!
check_exit 0 'handshakes refused' "nobody gets past a handshake, and no node grows by much" helper attack "$address" strange-ca/stranger disk \
  "$(node_pid 0),$(node_pid 1),$(node_pid 2)" "$members" "$own" "${ports[@]}"
check "the honest client was served meanwhile" wait $guest
check "the disk's list is as it was" dog_on 0 vdi acl disk deny vm1
check "and nothing has changed" eval 'state | diff before.txt -'
cat guest.out
check "all nodes live, and serve" eval 'wait_healthy 0 10 && dog_on 2 vdi read disk 0 1M | cmp marked -'
ulimit -n "$(ulimit -Hn)" 2>/dev/null
"$SD_PYTHON" "$SD_ROOT/scripts/tools/security-client.py" trickle "$address" 25 8000 "$(node_port 0)" "$(( $(node_port 0) + 1 ))" "$(node_nbd_port 0)" \
  "$(http_port 0)" >trickle.out 2>&1 &
crowd=$!
check "a crowd that says little or nothing fills all ports of a node" is_logged 'too many connections for (nodes|clients|NBD)'
check "dog is answered meanwhile" dog_on 0 --timeout 5 vdi list
check "so is a client of a disk" eval 'dog_on 0 vdi acl disk allow vm1 && qemu_io "$psk" 0 disk "read -P 0xab 8M 1M" && dog_on 0 vdi acl disk deny vm1'
check "and one of the object store" wait_until 8 "an answer" eval 'https 0 /safe/marked | cmp marked -'
check "and another node that was stopped is let in" eval 'stop_node 2 && start_node 2 --cluster-key cluster.key --journal-size 32 && wait_healthy 0 15'
check "the node stops cleanly in the middle of the crowd, and returns" eval '
  stop_node 0 && start_node 0 --cluster-key cluster.key --journal-size 32 --seed "$address:$(node_port 1)" && wait_healthy 0 15'
kill $crowd && wait $crowd 2>/dev/null

phase "The key is changed while all goes on"
for step in 1 2 3; do
  check "step $step of 3" "$dog" security rotate cluster.key
  sleep 1.5
  check "all nodes serve" eval 'wait_healthy 0 10 && dog_on 2 vdi read disk 8M 4k | cmp -n 4096 - <(tr "\0" "\253" </dev/zero | head -c 4096)'
done
check_exit 1 '' "the client's old key is not believed any more" nbdinfo "$uri"
touch "$SD_STATE/stop-capture"
wait "$capture"; code=$?
if (( code == 77 )); then warn "$(tail -n 1 capture.out)"
else check_exit 0 '^[1-9][0-9]* .* 0 with the mark; .* seen in plain' "nothing that was written crossed the network in plain" cat capture.out
fi
check "all nodes stop" stop_all

phase "Certificates: an authority, one node, clients"
unset SHEEPDOG_CLUSTER_KEY
rm -rf "$SD_STATE"/node[0-9]*
SD_NODES=1 log=$(node_log 0)
check "an authority" "$dog" security init ca
check "certificates" eval '
  "$dog" security issue node rack1 --ca ca --address $address && "$dog" security issue admin alice --ca ca &&
  "$dog" security issue monitor graphs --ca ca && "$dog" security issue client vm1 --ca ca && "$dog" security issue client late --ca ca --days 0'
check "a node starts with its own" start_node 0 --tls-certificates ca/rack1 --journal-size 32
check "an admin formats and makes a disk" wait_until 10 "a format" with_certificate ca/alice cluster format -c 1 --secure
check "for one client" eval 'with_certificate ca/alice vdi create disk 64M && with_certificate ca/alice vdi acl disk allow vm1'
uri="nbds://$address:$(node_nbd_port 0)/disk?tls-certificates=$SD_STATE/ca/vm1"
check "QEMU writes and reads" qemu_io "tls-creds-x509,dir=$SD_STATE/ca/vm1" 0 disk 'write -P 0xcd 0 1M' flush 'read -P 0xcd 0 1M'
check "nbdcopy does" eval 'nbdcopy marked "$uri" && nbdcopy "$uri" copy && cmp -n 1048576 marked copy'
home_with_certificate ca/vm1
check "fio does" at_home timeout 30 fio --name=x --ioengine=nbd --uri="nbds://$address:$(node_nbd_port 0)/disk" --rw=randrw --bs=4k \
  --iodepth=16 --size=32M --io_size=8M --verify=crc32c --output=fio.out
check_exit 0 '^disk$' "nbd-client lists what the client may see" nbd-client -l "$address" "$(node_nbd_port 0)" \
  -certfile ca/vm1/client-cert.pem -keyfile ca/vm1/client-key.pem -cacertfile ca/vm1/ca-cert.pem -tlshostname "$address"
check "reading only" eval 'with_certificate ca/alice vdi acl disk allow vm1 --ro && [[ $(nbdinfo --json "$uri" | grep -c "is_read_only\": true") == 1 ]]'
check_exit '[12]' 'expired|certificate' "an expired certificate" with_certificate ca/late vdi list
"$dog" security init other-ca >/dev/null && "$dog" security issue admin alice --ca other-ca >/dev/null
check_exit 2 'certificate' "a certificate of another authority" with_certificate other-ca/alice vdi list
check_exit 1 'monitor graphs may not' "a monitor that wants to change something" with_certificate ca/graphs vdi delete disk
state() { with_certificate ca/alice --json cluster info | grep -v '"term"' && with_certificate ca/alice -o plain vdi list | cut -f 1-5; }
state >before.txt
check_exit 0 'obeyed: *$' "a client gives every order that there is" helper all-orders ca/vm1 "$address" "$(node_port 0)"
check_exit 0 'obeyed: [0-9 ]+$' "so does a monitor, who is told how things are" helper all-orders ca/graphs "$address" "$(node_port 0)"
check "neither has changed anything" eval 'state | diff before.txt -'
check "a client that introduces itself as a node gets no answer" helper as-node ca/vm1 "$address" "$(( $(node_port 0) + 1 ))" introduction
check "the node says why" is_logged 'authenticated as client vm1, but only nodes may use the peer port'
check "a certificate is revoked" "$dog" security revoke vm1 --ca ca
cp ca/ca-crl.pem ca/rack1/ && sleep 1.5
check_exit 1 '' "it is refused, without a restart" nbdinfo "$uri"
check "the node says why" is_logged 'refused a connection.*revoked'
check_exit 0 'revoked' "and the authority lists it" "$dog" security list --ca ca
check "the node stops" stop_node 0

phase "A running cluster becomes secure"
rm -rf "$SD_STATE"/node[0-9]*
SD_NODES=2
check "a key, and one for a client" eval '"$dog" security key late.key && "$dog" --cluster-key late.key security issue client vm2'
check "two nodes with --allow-plain, one with the S3 gateway" eval '
  start_node 0 --cluster-key late.key --allow-plain --journal-size 32 --http-port "$(http_port 0)" &&
  start_node 1 --cluster-key late.key --allow-plain --journal-size 32 && dog_on 0 cluster format --nodes 2'
check "two VDIs" eval 'dog_on 0 vdi create keyless 4M && dog_on 0 vdi create keyed 4M && dog_on 0 vdi acl keyed allow vm2'
check_exit '[06]' 'NO_KEYS' "cluster check still says that no key is needed" dog_on 0 --json cluster check
# start_guest NAME QEMU_IO_ARGUMENTS...: runs the commands that are written to NAME.in, and prints to NAME.out.
start_guest() { local name=$1; shift; timeout 120 qemu-io "$@" <>"$name.in" >"$name.out" 2>&1 & }
guest_writes() { echo "write $2 512" 1<>"$1.in" && wait_until 20 "a write" grep -q "wrote 512/512 bytes at offset $2" "$1.out"; }
mkfifo keyless.in keyed.in
start_guest keyless -f raw "$(nbd_uri 1 keyless)"
start_guest keyed --object "tls-creds-psk,dir=$SD_STATE/vm2,username=$(cut -d: -f1 vm2/keys.psk),id=tls0,endpoint=client" \
  --image-opts "driver=nbd,host=$address,port=$(node_nbd_port 0),export=keyed,tls-creds=tls0"
check "a guest without a key and one with a key write" eval 'guest_writes keyless 0 && guest_writes keyed 0'
check "the S3 gateway serves" wait_until 60 "the catalog" dog_on 0 http user list
check_exit 0 '^keyless .* none$' "vdi clients shows who has no key" dog_on 0 vdi clients
check_exit 0 '"key": "client vm2"' "and who has one" dog_on 1 --json vdi clients keyed
check_exit 9 "^  keyless: .* at .*$address:$(node_port 1)" "secure on is refused, and lists the guest at the other node" with_key late.key cluster secure on
check "it lists nobody else" eval '[[ $(with_key late.key cluster secure on 2>&1 | grep -c "^  ") == 1 ]]'
check "the guest still writes" guest_writes keyless 512
check "--force switches it on" with_key late.key cluster secure on --force
check "the guest without a key is disconnected" wait_until 20 "its end" eval '[[ $(with_key late.key vdi clients keyless) == "No clients"* ]]'
check "the note is gone" eval '[[ $(with_key late.key --json cluster check) != *NO_KEYS* ]]'
check "clients with keys do not block the switch" eval 'with_key late.key cluster secure off && with_key late.key cluster secure on'
check "and are not disturbed" guest_writes keyed 512
for name in keyless keyed; do echo quit 1<>"$name.in"; done
check "the nodes stop" stop_all
SD_NODES=1

phase "Data at rest: a node whose disk says nothing"
rm -rf "$SD_STATE"/node[0-9]*
start_with() { start_node 0 --journal-size 32 "$@"; }
refused_with() { timeout 10 "$sheep" -b "$address" -p "$(node_port 0)" "$@" "$(node_dir 0)"; }
contents() { "$SD_BIN/storedump" "$@" "$(node_dir 0)"; }
check "two disk keys" eval '"$dog" security disk-key disk.key && "$dog" security disk-key next.key'
check "a new node starts with one" start_with --disk-key disk.key
check "a disk" eval 'wait_until 10 "a format" dog_on 0 cluster format -c 1 && dog_on 0 vdi create marked-name 64M'
check "marked data, written and read back" eval 'nbdcopy marked "$(nbd_uri 0 marked-name)" && dog_on 0 vdi read marked-name 0 1M | cmp marked -'
check "the node dies" kill_node 0
check_exit 1 '' "nothing of them is in any of its files" grep -lr -e marked-plaintext -e marked-name "$(node_dir 0)"
find "$(node_dir 0)" -type f ! -name lock -exec md5sum {} + >before.md5
check_exit 2 'encrypted.*--disk-key' "it does not start without the key" refused_with
check_exit 2 'does not open' "nor with another one" refused_with --disk-key next.key
check "its files are as they were" md5sum --quiet -c before.md5
check "with the key it starts, and has the data" eval 'start_with --disk-key disk.key && wait_healthy && dog_on 0 vdi read marked-name 0 1M | cmp marked -'
check_exit 1 'in use by another sheep' "the key is not changed while it runs" "$dog" security change-disk-key "$(node_dir 0)" disk.key next.key
check "the node stops" stop_node 0
check "the key is changed" "$dog" security change-disk-key "$(node_dir 0)" disk.key next.key
check_exit 2 'does not open' "the old one opens nothing any more" refused_with --disk-key disk.key
check_exit 2 'encrypted' "storedump needs the key too" contents
check_exit 0 ' whole ' "and reads the store with it" contents --disk-key next.key
check "the node has its data" eval 'start_with --disk-key next.key && wait_healthy && dog_on 0 vdi read marked-name 0 1M | cmp marked -'
check "it stops" stop_node 0
rm -rf "$(node_dir 0)"
check "a node without a key" eval 'start_with && stop_node 0'
check_exit 2 'not encrypted' "is not half encrypted later" refused_with --disk-key disk.key
check "and starts as before" eval 'start_with && stop_node 0'
summary
