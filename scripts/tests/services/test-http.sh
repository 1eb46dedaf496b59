#!/usr/bin/env bash
# Buckets through other people's clients, on three real nodes: aws-cli, boto3, s3cmd, rclone and swiftclient, each against another node,
# requests that must be refused, and the node that serves paused and killed in between.
#
#   scripts/test-http.sh [--keep] [--preset NAME]
set -uo pipefail
source "$(dirname "$(realpath "${BASH_SOURCE[0]}")")/../../lib.sh"
read_options "" "$@"
need_binaries
private_cluster test-http

http_port() { echo $(( SD_BASE_PORT + 56 + $1 )); }
url() { echo "http://$SD_BIND:$(http_port "$1")"; }
start_all() {
  local i
  for i in $(all_nodes); do start_node "$i" --http-port "$(http_port "$i")" || return 1; done
  for i in $(all_nodes); do wait_until "$SD_HEALTH_TIMEOUT" "node $i to see all" sees_nodes "$i" "$SD_NODES" || return 1; done
}
unset AWS_CA_BUNDLE  # rclone refuses it
access=TESTACCESSKEY secret=test-secret-key-of-forty-characters-0000
export AWS_ACCESS_KEY_ID=$access AWS_SECRET_ACCESS_KEY=$secret AWS_DEFAULT_REGION=us-east-1 AWS_EC2_METADATA_DISABLED=true
export AWS_CONFIG_FILE=/dev/null AWS_SHARED_CREDENTIALS_FILE=/dev/null AWS_MAX_ATTEMPTS=8 HOME=$work
aws_on() { local i=$1; shift; aws --endpoint-url "$(url "$i")" "$@"; }
s3cmd_on() {
  local i=$1; shift
  s3cmd --config=/dev/null --no-ssl --access_key="$access" --secret_key="$secret" --host="$SD_BIND:$(http_port "$i")" \
    --host-bucket="$SD_BIND:$(http_port "$i")" "$@"
}
rclone_on() {
  local i=$1; shift
  RCLONE_CONFIG=/dev/null RCLONE_CONFIG_SD_TYPE=s3 RCLONE_CONFIG_SD_PROVIDER=Other RCLONE_CONFIG_SD_ACCESS_KEY_ID=$access \
    RCLONE_CONFIG_SD_SECRET_ACCESS_KEY=$secret RCLONE_CONFIG_SD_ENDPOINT=$(url "$i") rclone "$@"
}
python_check() { "$SD_PYTHON" "$SD_ROOT/scripts/tools/http-check.py" "$@"; }
guards() { "$SD_PYTHON" "$SD_ROOT/scripts/tests/services/test-http-guards.py" "$@"; }
serves() { [[ $(curl -s -m 5 -o /dev/null -w '%{http_code}' "$(url "$1")/") == 200 ]]; }

all_serve() { local i; for i in $(all_nodes); do wait_until 30 "node $i to serve" serves "$i" || return 1; done; }

phase "Three nodes"
check "three nodes start" start_all || exit 1
check "the cluster is formatted" format_cluster 3 || exit 1
check "the object store is served through every node" all_serve
check "a user is added" dog_on 0 http user add tester --access-key "$access" --secret-key "$secret"
check_exit 3 'already' "the same user again is refused" dog_on 1 http user add tester
check "another one for Swift" dog_on 1 http user add test:tester --access-key swiftkey --secret-key testing
check "both are listed" eval 'dog_on 2 http user list | grep -c test:tester'

phase "aws-cli"
test_data 20M >"$work/large"
test_data 3K >"$work/small"
check "a bucket is made" aws_on 0 s3 mb s3://first
check "a small and a large file go up" eval 'aws_on 0 s3 cp --quiet "$work/small" s3://first/dir/small && aws_on 1 s3 cp --quiet "$work/large" s3://first/large'
check "and come back through other nodes" eval 'aws_on 1 s3 cp --quiet s3://first/dir/small "$work/a" && aws_on 2 s3 cp --quiet s3://first/large "$work/b" &&
  cmp "$work/a" "$work/small" && cmp "$work/b" "$work/large"'
check "they are listed" eval '[[ $(aws_on 2 s3 ls --recursive s3://first | wc -l) == 2 ]]'
check "a user's bound holds, and goes away" eval 'dog_on 2 http user limit tester --bytes 21M && ! aws_on 0 s3 cp --quiet "$work/large" s3://first/more &&
  dog_on 2 http user limit tester --bytes 0 && aws_on 0 s3 cp --quiet "$work/large" s3://first/more && aws_on 0 s3 rm --quiet s3://first/more'

phase "boto3"
check "everything that S3 offers" python_check s3 "$(url 0)" "$(url 1)" "$(url 2)"

phase "s3cmd and rclone"
mkdir -p "$work/tree/sub dir" && cp "$work/small" "$work/tree/ä+&.txt" && cp "$work/large" "$work/tree/sub dir/large"
check "s3cmd puts, lists, gets and deletes" eval 's3cmd_on 1 mb s3://second && s3cmd_on 1 put "$work/large" s3://second/x && s3cmd_on 2 ls s3://second | grep -c /x &&
  s3cmd_on 0 get --force s3://second/x "$work/x" && cmp "$work/x" "$work/large" && s3cmd_on 0 del s3://second/x && s3cmd_on 0 rb s3://second'
check "rclone copies a tree and finds no difference" eval 'rclone_on 2 copy "$work/tree" sd:first/tree && rclone_on 0 check "$work/tree" sd:first/tree'
check "... and deletes it" rclone_on 1 purge sd:first/tree

phase "Buckets with a redundancy of their own"
check "a bucket is made with an erasure code, and one with two copies" eval 'dog_on 1 bucket create coded --owner tester --copy-policy 2:1 &&
  dog_on 2 bucket create twice --owner tester --copies 2'
check "they lie on disks of that kind" eval 'dog_on 0 vdi list --all | grep -c "\.http\.data\.2-1 .*2:1" && dog_on 0 vdi list --all | grep -c "\.http\.data\.2 "'
check "files go there, and are copied to a bucket of another redundancy" eval 'aws_on 0 s3 cp --quiet "$work/large" s3://coded/large &&
  aws_on 1 s3 cp --quiet s3://coded/large s3://twice/large && aws_on 1 s3 cp --quiet s3://twice/large s3://first/again &&
  aws_on 2 s3 cp --quiet s3://first/again "$work/d" && cmp "$work/d" "$work/large"'
check_exit 64 '' "two redundancies at once are refused" dog_on 0 bucket create both --owner tester --copies 2 --copy-policy 2:1

phase "Swift"
check "python-swiftclient: accounts, containers, objects, large ones" python_check swift "$(url 1)"
check "the swift command" eval 'swift -A "$(url 2)/auth/v1.0" -U test:tester -K testing upload --object-name s cont "$work/small" &&
  swift -A "$(url 0)/auth/v1.0" -U test:tester -K testing download -o "$work/s" cont s && cmp "$work/s" "$work/small"'

phase "Requests that must be refused"
check "a second user and a bucket with a quota are made" eval 'dog_on 0 http user add guest --access-key GUESTKEY --secret-key guest-secret &&
  dog_on 0 bucket create limited --owner tester && dog_on 0 bucket quota limited --bytes 1M'
check "a signed link does only what was signed" guards unsigned_headers "$(url 0)"
check "unknown operations change nothing" guards unknown_operations "$(url 1)"
check "every body is checked against its hash and checksums" guards bodies "$(url 2)"
check "policies grant what they say, through Swift too" guards policies "$(url 0)"
check "user text stays inside its header or element" guards user_text "$(url 1)"
check "unfinished uploads count against quotas" guards quota "$(url 2)"
check "nested and oversized documents are refused" guards nested_input "$(url 0)"

phase "The node that serves is paused"
# The last node that said so.
holder() { grep -H 'http.catalog is served by this node' "$SD_STATE"/node?.log | sed 's/.*node\(.\)\.log:/\1 /' | sort -k 2 | tail -n 1 | cut -c 1; }
first=$(holder)
other=$(( (first + 1) % 3 ))
check "relayed connections close, and node $first serves no old data or keys when it resumes" guards former_holder "$(url "$first")" \
  "$(node_pid "$first")" "$(url $other)" "$dog" -a "$SD_BIND" -p "$(node_port $other)" http user key remove GUESTKEY
check "the cluster recovers" eval 'wait_healthy 0 && all_serve'

phase "The node that serves is killed while clients write"
first=$(holder)
other=$(( (first + 1) % 3 ))
check "node $first dies, and others take over within seconds; nothing that was acknowledged is missing or torn" eval '
  python_check survive "$(url $other)" "$work/started" & writer=$!
  wait_until 20 "the first objects" test -e "$work/started"; kill_node '"$first"'; wait $writer'
check "what was there before is there" eval 'aws_on $other s3 cp --quiet s3://first/large "$work/c" && cmp "$work/c" "$work/large"'
check "... on all disks" eval 'aws_on $other s3 cp --quiet s3://coded/large "$work/c" && cmp "$work/c" "$work/large" &&
  aws_on $other s3 cp --quiet "$work/large" s3://twice/more && aws_on $other s3 cp --quiet s3://twice/large "$work/c" && cmp "$work/c" "$work/large"'
check "the node comes back, and passes requests on" eval 'start_node $first --http-port "$(http_port $first)" && wait_until 20 "it to serve" serves $first &&
  aws_on $first s3 ls s3://first'
check "buckets go away" aws_on $first s3 rb --force s3://first

phase "The end"
check "the cluster is healthy" wait_healthy 0
check "all nodes stop cleanly" stop_all
summary
