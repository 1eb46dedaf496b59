#!/usr/bin/env bash
# Backups of three real nodes to the S3 gateway of a second cluster, directly and through a faulty proxy: dog's
# commands, schedules, retention, killed writers, and a restore after the first cluster is gone.
#
#   scripts/tests/protection/test-backup-s3.sh [--keep] [--preset NAME]
set -uo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../lib.sh"
read_options "" "$@"
need_binaries
SD_NODES=3
private_cluster test-backup-s3
unset "${!AWS_@}"
export AWS_EC2_METADATA_DISABLED=true AWS_CONFIG_FILE=/dev/null AWS_SHARED_CREDENTIALS_FILE=$work/s3 no_proxy='*'

port=$(( SD_BASE_PORT + 56 ))
direct=s3+http://$SD_BIND:$port/backup
proxied=s3+http://$SD_BIND:$(( port + 1 ))/backup
secure=s3+https://$SD_BIND:$(( port + 2 ))/backup
via=0  # a node that runs

second() {
  SD_STATE=$SD_STATE/second SD_NODES=1 SD_BASE_PORT=$(( SD_BASE_PORT + 20 )) SD_NBD_BASE_PORT=$(( port - 1 )) via=0 "$@"
}
before_end() { second kill_all; }
d() { dog_on "$via" "$@"; }
archive() { d cluster snapshot "$@"; }
pick() { "$SD_PYTHON" -c "import json, sys; it = json.load(sys.stdin); print($1)"; }
saves() { d --json cluster snapshot list "$1" | pick '*sorted(save["save"] for save in it)'; }
kept_runs() { d --json schedule show "$1" | pick '*sorted(run["tag"] for run in it["runs"])'; }
schedule_says() { [[ $(d schedule show "$1") == *"$2"* ]]; }
change() { test_data "${2:-4096}" | d vdi write "$1" 4100096 && d vdi read "$1" >"$work/$1.raw"; }
holds_data() { d vdi read "$1$2" | cmp - "$work/$2.raw"; }  # prefix, VDI
loads() { archive load "$1" --prefix "$2" --copies 1 && holds_data "$2" a && holds_data "$2" b; }
hold() { printf %s "$2" >"$work/rule" && mv "$work/rule" "$work/$1.hold"; }
await_held() { wait_until 60 "a request for $1" test -e "$work/$1.held"; }
# copy_objects down|up PREFIX DIRECTORY
copy_objects() {
  "$SD_PYTHON" - "http://$SD_BIND:$port" "$@" <<'END'
import boto3, pathlib, sys
endpoint, way, prefix, directory = sys.argv[1:]
bucket = boto3.resource("s3", endpoint_url=endpoint).Bucket("backup")
if way == "up":
    for path in filter(pathlib.Path.is_file, pathlib.Path(directory).rglob("*")):
        bucket.put_object(Key=prefix + str(path.relative_to(directory)), Body=path.read_bytes())
else:
    for each in bucket.objects.filter(Prefix=prefix):
        path = pathlib.Path(directory, each.key.removeprefix(prefix))
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(each.get()["Body"].read())
END
}

start_bucket() {
  start_cluster --http-port "$port" --allow-plain && format_cluster 1 && wait_until 60 "the gateway" d http user list &&
    d http user add alice --access-key alice --secret-key secret-of-alice && d bucket create backup --owner alice
}
start_proxy() {
  printf '[default]\naws_access_key_id = alice\naws_secret_access_key = secret-of-alice\n' >"$work/s3"
  { cat "$work/s3"; echo "ca_bundle = ca.pem"; } >"$work/with-ca"
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=proxy \
    -addext "subjectAltName=IP:$SD_BIND" -keyout "$work/ca.key" -out "$work/ca.pem" || return 1
  "$SD_PYTHON" "$SD_ROOT/scripts/tests/protection/test-backup-s3-proxy.py" "$SD_BIND" "$port" $(( port + 1 )) $(( port + 2 )) "$work" \
    >"$work/proxy.log" 2>&1 &
  wait_until 30 "the proxy" port_open $(( port + 2 ))
}
start_source() {
  start_cluster --remote-keys "$work" && format_cluster 3 && d vdi create a 8M && d vdi create b 8M &&
    change a 1M && change b 1M && d group create vm a b
}
check "a cluster key is made" "$dog" security key "$work/cluster.key" || exit 1
export SHEEPDOG_CLUSTER_KEY=$work/cluster.key
SD_SHEEP_ARGS+=" --cluster-key $work/cluster.key"
check "a cluster serves a bucket" second start_bucket || exit 1
check "the proxy starts" start_proxy || exit 1
check "another cluster has two VDIs" start_source || exit 1
archive list "$proxied/fault-stall?timeout=2" >"$work/stall.out" 2>&1 &
stalled=$!

phase "Commands"
url="$direct/by hand/ü+"
adds_little() { change a && (( $(d --json cluster snapshot save "$url" -s 'two +%&' | pick 'it["added"]') < 8192 )); }
copies_are_valid() {
  copy_objects down "by hand/ü+/" "$work/copy" && archive show "$work/copy" --check && change b &&
    archive save "$work/copy" a b -s three && copy_objects up copy/ "$work/copy" && loads "$direct/copy" copy-
}
deletes_all() {
  archive delete "$url" 'two +%&' && copy_objects down "by hand/ü+/" "$work/rest" && [[ $(ls "$work/rest") == archive ]]
}
check "a save creates the archive" archive save "$url" -s one
check "the next one uploads only the change" adds_little
check_exit 3 'already exists' "a name is used once" archive save "$url" -s one
check "the first save is deleted" archive delete "$url" one
check "the second one loads" loads "$url" hand-
check "copies between bucket and directory are valid" copies_are_valid
check "the last save takes all contents with it" deletes_all

phase "Bad endpoints"
wrong_secret() { AWS_ACCESS_KEY_ID=alice AWS_SECRET_ACCESS_KEY=wrong "$@"; }
survives_faults() {
  local to=$proxied/fault-mixed
  archive save "$to" a b -s one && change a && archive save "$to" a b -s two && archive delete "$to" one &&
    loads "$to" mixed-
}
check_exit 64 'write s3\+https' "there is no default endpoint" archive list s3://backup
check_exit 64 'must not contain credentials' "a schedule takes no secret" \
  d schedule create bad --vdi a --every 1d --keep-last 1 --to "s3+http://alice:secret@$SD_BIND:$port/backup"
check_exit 1 'check the credentials' "a wrong secret" wrong_secret archive list "$url"
check_exit 1 'create the bucket' "a missing bucket" archive save "$direct-2"
check_exit 5 'no archive' "a wrong prefix" archive list "$direct/none"
check_exit 1 'not empty' "a prefix with other objects" archive save "$direct"
check_exit 2 'connect' "a closed port" archive list "s3+http://$SD_BIND:$(( port + 3 ))/backup"
check_exit 2 'private CA' "an unknown certificate" archive list "$secure/copy"
check_exit 0 'three' "a private CA" archive list "$secure/copy" --credentials "$work/with-ca"
check_exit 1 'redirects are not followed' "a redirect" archive list "$proxied/fault-redirect"
check_exit 2 'not an S3 reply' "a web server" archive save "$proxied/fault-html"
check_exit 1 'not an archive' "an endless body" archive list "$proxied/fault-body"
check_exit 2 'too long' "endless headers" archive list "$proxied/fault-headers"
check "errors, lost replies and truncated bodies are retried" survives_faults

phase "Killed writers"
late="$proxied/late?timeout=3"
kill_deleter() {
  archive save "$direct/late" a b -s one && hold late 'DELETE /backup/late/contents/' || return 1
  "$dog" cluster snapshot delete "$late" one &
  local pid=$!
  await_held late && kill -KILL "$pid" && ! wait "$pid"
}
late_delete_is_refused() {
  archive save "$direct/late" a b -s two && rm "$work/late.held" &&
    wait_until 30 "the late request" grep -q 403 "$work/late.status" && archive show "$direct/late" --check
}
start_held_run() {
  hold night 'PUT /backup/night/saves/' &&
    d schedule create night --group vm --every 365d --keep-last 2 --to "$secure/night?timeout=3" \
      --credentials with-ca &&
    d schedule run night --no-wait && await_held night
}
leader() { d --json node list | pick "next(i for i, node in enumerate(it) if node['leader'])"; }
uploads() { grep -c '"PUT /backup/night/contents/' "$work/proxy.log"; }
one_save() { [[ $(saves "$direct/night") == "$(kept_runs night)" ]] && schedule_says night ' done '; }
check "dog is killed with a DELETE in flight" kill_deleter
runner=$(leader)
check "a scheduled run is about to commit" start_held_run
kill_node "$runner"
via=$(( (runner + 1) % SD_NODES )) uploaded=$(uploads)
check "another node finishes the run" wait_until 120 "the backup" one_save
check "and uploads no data again" test "$(uploads)" -le $(( uploaded + 1 ))
check "the killed node returns" start_node "$runner" --remote-keys "$work"
check "the DELETE arrives after the next save and is refused" late_delete_is_refused
wait "$stalled"
check "a stalled endpoint times out" grep 'timed out' "$work/stall.out"

phase "Schedules"
was_pruned() { [[ $(saves "$direct/copy") != *"$1"* && $(kept_runs often) != *"$1"* ]]; }
archive_matches_log() { [[ $(saves "$direct/copy") == "$(kept_runs often) three two +%&" ]]; }
restores_in_place() {
  archive load "$direct/night" --force --yes && change a && change b && d schedule run night &&
    [[ $(d --json cluster snapshot show "$direct/night" | pick 'it["vdis"]') == 2 ]]
}
start_stalled_run() {
  hold stop 'PUT /backup/stop/contents/' &&
    d schedule create stop --vdi b --every 365d --keep-last 1 --to "$proxied/stop?timeout=600" &&
    d schedule run stop --no-wait && await_held stop
}
check "a schedule shares an archive with other saves" \
  d schedule create often --vdi a --every 1s --keep-last 2 --to "$direct/copy" --credentials later
check "missing credentials are reported" wait_until 60 "the error" schedule_says often "$work/later"
first=$(kept_runs often)
cp "$work/s3" "$work/later"
check "retention removes the oldest backup" wait_until 120 "its removal" was_pruned "$first"
check "the schedule is paused" d schedule pause often
check "the archive has the kept runs and the other saves" wait_until 60 "the last job" archive_matches_log
check "which are intact" archive show "$direct/copy" -s three --check
check "the trash is enabled" d trash retention 1d
check "backups continue after a restore in place" restores_in_place
check "only the replaced VDIs are in the trash" test "$(d -o plain trash list | cut -f 2 | xargs)" = 'a b'
{ d schedule create other --vdi a --every 365d --keep-last 1 --to "$direct/night" && d schedule run other; } >/dev/null
check "a VDI is found behind the saves of another schedule" archive show "$direct/night" b
archive delete "$direct/night" "$(kept_runs other)" >/dev/null
check "a run stalls" start_stalled_run
check_exit 8 'another process' "it excludes other writers" archive save "$direct/stop"
check "and keeps no node from stopping" stop_all

phase "Without the first cluster"
check "the bucket is enough to restore" second loads "$direct/night" ""
check "the stopped node has released its lock" second archive save "$direct/stop" b
summary
