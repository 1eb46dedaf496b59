#!/usr/bin/env bash
# Settings of sheep, shepherd and dog from files, the environment and the command line; key files; sizes. Each must mean
# what it says or be refused.
#
#   scripts/tests/admin/test-config.sh [--keep] [--preset NAME]
set -uo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../lib.sh"
read_options "" "$@"
need_binaries
SD_NODES=1
private_cluster config
unset "${!SHEEPDOG_@}"
cd "$work" || exit 1
shepherd=$SD_BIN/shepherd
dir='directory = "d"\n'

# with PROGRAM TEXT ARGUMENTS...: runs the program with a file that holds TEXT, in which \n and \xHH are expanded.
with() { printf '%b' "$2" >c.conf && "$1" --config c.conf "${@:3}"; }
# reads PROGRAM TEXT LINE...: these are the effective settings, and the printed form gives the same again.
reads() {
  with "$1" "$2" --print-config >printed.conf &&
    diff <(grep '^[a-z]' printed.conf | sort) <(printf '%s\n' "${@:3}" | sort) &&
    "$1" --config printed.conf --print-config | cmp - printed.conf
}
# refuses PROGRAM LINE PATTERN TEXT
refuses() { check_exit 64 "c\.conf:$2: .*$3" "${1##*/} refuses: $4" with "$1" "$4" --check; }

phase "Files are read as written"
check "repeated lists add up" reads "$sheep" 'disk = a\nseed = x\nnbd\ndisk = ["b", "c"]\nseed = "y, z"' \
  'disk = ["a", "b", "c"]' 'seed = ["x", "y", "z"]' 'nbd = true'
check "a # in a directory" reads "$sheep" 'directory = "disk#1" # comment' 'directory = "disk#1"'
check "a # in a command" reads "$shepherd" "alert-command = 'notify --channel \"#ops\"'" \
  "alert-command = 'notify --channel \"#ops\"'"
check "a file from Windows" reads "$sheep" '\xef\xbb\xbf[Sheep]\r\nPORT = 7010\r\nbind_addr = 127.0.0.1\r\nLog-Level = WARN\r\n' \
  'port = 7010' 'bind-addr = "127.0.0.1"' 'log-level = "warning"'
check "sizes and durations" reads "$sheep" \
  'memory = 2G\njournal-size = 1.5 GiB\ncache-size = "20 GiB"\ndisk-timeout = 1m\nnbd-timeout = 30s\nheartbeat-timeout = 5 s\npoll-us = 1ms' \
  'memory = 2048' 'journal-size = 1536' 'cache-size = 20480' 'disk-timeout = 60' 'nbd-timeout = 30' 'heartbeat-timeout = 5000' 'poll-us = 1000'
check "those of shepherd" reads "$shepherd" 'heartbeat-interval = 500ms\nfailure-timeout = 2m\nwitness-heartbeat = 1s' \
  'heartbeat-interval = "0.5"' 'failure-timeout = 120' 'witness-heartbeat = 1000'
check "a list over several lines" reads "$sheep" 'seed = [\n  "a", # first\n  "b",\n]\nport = 1' 'seed = ["a", "b"]' 'port = 1'

phase "Labels"
for location in 'rack=r1,host=h3' '"rack=r1, host=h3"' 'rack=r1 host=h3' 'Rack = R1, Host = h3' '["rack=r1", "host=h3"]' \
  'rack=r1\nlocation = host=h3'; do
  check "location = $location" with "$sheep" "${dir}bind-addr = 127.0.0.1\nname = h3\nclass = SSD\nlocation = $location" --check
done
refuses "$sheep" 1 'use --location' 'zone = rack1'
refuses "$sheep" 1 'empty' 'class ='
refuses "$sheep" 1 'may be part of the value' 'location = rack=r1 ; host=h3'
for setting in 'location = r1' 'location = rack=r1,rack=r2' 'location = rack=,host=h3' 'class = any' 'name = "a b"' 'name = 10.0.0.1'; do
  check_exit 64 "--${setting%% *}: .*c\.conf:2" "sheep refuses: $setting" with "$sheep" "$dir$setting" --check
done

phase "Earlier forms still work"
check "short names, no quotes, a repeated equal value" reads "$sheep" \
  '; comment\n[default]\nDIR = /x\np = 7010#comment\ndisk = /a /b\n-z = 007\np = 7010' \
  'directory = "/x"' 'port = 7010' 'disk = ["/a", "/b"]' 'zone = 7'
check "backslashes stay" reads "$shepherd" 'alert-command = "tr -d \\\\n x"' 'alert-command = "tr -d \\n x"'
check "harmless empty values" with "$sheep" "${dir}bind-addr = 127.0.0.1\nlog-file =\njournal = \"\"" --check
check "an empty list" reads "$sheep" 'seed = []\nport = 1' 'port = 1'
for program in sheep shepherd; do
  check "the packaged $program.conf" "$SD_BIN/$program" --config "$SD_ROOT/scripts/packaging/$program.conf" --print-config
  sed -E 's/^#([a-z-]+ = )/\1/' "$SD_ROOT/scripts/packaging/$program.conf" >examples.conf
  check "and all its examples" "$SD_BIN/$program" --config examples.conf --print-config
done

phase "Errors name the file and the line"
refuses "$sheep" 4 'already set on line 2' "${dir}allow-plain = true\nnbd = true\nallow-plain = false"
refuses "$sheep" 4 'already set on line 2' "${dir}cluster-key = k\nnbd = true\nCLUSTER_KEY = k2"
refuses "$shepherd" 3 'already set on line 1' 'port = 1\nzone = 1\nhttp-port = 2'
for name in forget-missing-disks allow-plain disk-key cluster-key tls-certificates seed disk zone bind-addr journal; do
  refuses "$sheep" 2 empty "$dir$name ="
done
refuses "$sheep" 2 empty "${dir}disk-key = \"\""
refuses "$sheep" 3 empty "${dir}disk = a\ndisk = [b, \" \"]"
refuses "$shepherd" 1 empty 'alert-command = # none'
refuses "$sheep" 2 missing "${dir}disk-key"
refuses "$sheep" 2 "unknown setting 'prot'" "${dir}prot = 1"
refuses "$sheep" 3 "unknown setting 'nbd.port'" "${dir}[nbd]\nport = 1"
refuses "$sheep" 2 'command line' "${dir}config = other"
refuses "$sheep" 2 range "${dir}port = 70000"
refuses "$sheep" 2 octal "${dir}port = 07000"
refuses "$sheep" 1 quotes 'directory = disk#1'
refuses "$shepherd" 1 quotes 'alert-command = notify --channel #ops'
check_exit 64 'without --nbd .c\.conf:2' "so does a conflict between options" with "$sheep" "${dir}nbd-port = 1" --check
check_exit 64 'cannot read' "a directory is not a file" "$sheep" --config . --check d
check "--help works with a broken file" with "$sheep" 'nonsense' --help

phase "The command line and the environment"
for name in disk-key cluster-key config zone; do
  check_exit 64 "$name.*empty" "--$name '' is refused" "$sheep" "--$name" '' --check d
done
check_exit 64 'allow-plain.*empty' "--allow-plain= is not true" "$sheep" --allow-plain= --print-config
check_exit 64 'missing before --nbd' "an option is not a value" "$sheep" --disk-key --nbd --check d
check_exit 64 'empty' "a drive does not replace an empty DIR" "$sheep" ,b --check
for name in DISK_KEY CLUSTER_KEY SEED; do
  check_exit 64 "empty.*SHEEPDOG_SHEEP_$name" "an empty SHEEPDOG_SHEEP_$name is refused" env "SHEEPDOG_SHEEP_$name=" "$sheep" --check d
done
SHEEPDOG_SHEEP_DISK_KEY='' SHEEPDOG_SHEEP_PORT='' check "unless the file has the value, or the default is harmless" \
  reads "$sheep" 'disk-key = k' 'disk-key = "k"'
SHEEPDOG_SHEEP_MEMORY=1G check_exit 0 '^memory = 1024' "a variable takes units" with "$sheep" 'memory = 2G' --print-config
check_exit 0 '^memory = 3072' "so does an argument" with "$sheep" 'memory = 2G' --memory 3G --print-config
check_exit 0 'unknown.*SHEEPDOG_SHEEP_DISKKEY' "a misspelled variable is reported" env SHEEPDOG_SHEEP_DISKKEY=k "$sheep" --print-config

phase "dog"
"$dog" security key key >/dev/null && "$dog" security disk-key disk-key >/dev/null
options=(--journal-size 32 --poll-us 0 --allow-plain)
check "a node starts" start_node 0 "${options[@]}" --cluster-key "$work/key" --disk-key "$work/disk-key"
check "it is formatted" dog_on 0 cluster format -c 1 --nodes 1
node=$SD_BIND:$(node_port 0) unused=$SD_BIND:$(node_port 3)
export SHEEPDOG_DOG_PORT=${unused##*:}  # a dog that ignores its file must not reach another cluster
for text in "\xef\xbb\xbfaddress = \"$node\"" "[dog]\r\nAddress = $node\ntimeout = 1m" "address = [\"$unused\", \"$node\"]" \
  "address = \"$unused, $node\""; do
  check "dog reads: $text" with "$dog" "$text" cluster info
done
check_exit 64 "c\.conf:1: unknown setting 'adress'" "a misspelled name" with "$dog" "adress = $node" cluster info
check_exit 64 'c\.conf:2: .*already set' "a second address" with "$dog" "address = $node\naddress = $unused" cluster info
check_exit 64 'c\.conf:1: .*empty' "an empty address" with "$dog" "address =" cluster info
SHEEPDOG_DOG_ADDR='' check "an empty variable does not hide the file" with "$dog" "address = $node" cluster info
SHEEPDOG_DOG_ADDR='' check_exit 64 'empty.*SHEEPDOG_DOG_ADDR' "nor does it select the default" with "$dog" "" cluster info
mkdir sheepdog && printf '%b' "adress = $node" >sheepdog/dog.conf
XDG_CONFIG_HOME=$work check_exit 64 'dog\.conf:1' "the default file is as strict" "$dog" cluster info
XDG_CONFIG_HOME=$work check "help does not need it" "$dog" vdi list --help

has_size() { dog_on 0 vdi create "$1" "$2" && dog_on 0 --json vdi list "$1" | grep -E "\"size\": $3,?$"; }
check "a size with a space" has_size a '20 G' 21474836480
check "a size as dog prints it" has_size b '20.0 GiB' 21474836480
check "a fraction is rounded up to a sector" has_size c 2.2T 2418925581312
check "also for a resize" dog_on 0 vdi resize c +1.1G
check "a VDI is created" dog_on 0 vdi create d 4M
check_exit 64 'offset.*empty' "an empty offset is not 0" dog_on 0 vdi write d '' <<<data
check "an attribute may be empty" dog_on 0 vdi setattr d key ''
check_exit 0 '^d$' "a section sets the options of a command" with "$dog" "address = $node\n[vdi.list]\nquiet = true" vdi list

phase "Key files"
for file in key disk-key; do
  (umask 077 && printf '\xef\xbb\xbf%s \t\r\n\r\n' "$(<"$file")" >"edited-$file")
done
check "a cluster key with a byte order mark, blanks and CRLF" dog_on 0 --cluster-key edited-key cluster info
(umask 077 && printf '# comment\r\n\r\nnonsense\r\n' >broken-key && { cat key; yes '#' | head -c 70000; } >long-key)
check_exit 2 'line 3 of broken-key' "a broken line is named" "$sheep" -b "$SD_BIND" --cluster-key broken-key --check d
check_exit 2 'larger than' "a long file is not cut off" "$sheep" -b "$SD_BIND" --cluster-key long-key --check d
check "the node stops" stop_node 0
check "such a disk key opens its directory" start_node 0 "${options[@]}" --cluster-key "$work/key" --disk-key "$work/edited-disk-key"
check "the node stops again" stop_node 0

summary
