#!/usr/bin/env bash
# The catalogs of S3 and NFS on two nodes with small drives: save and restore, damage and salvage, and a full cluster.
#
#   scripts/tests/services/test-catalog.sh [--keep] [--preset NAME]
set -uo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../lib.sh"
read_options "" "$@"
need_binaries
in_namespaces "ip" "$@"
ip link set lo up
private_cluster test-catalog
SD_NODES=2
for i in 0 1; do
  mkdir "$(node_dir $i)"
  mount -t tmpfs -o size=160M catalog "$(node_dir $i)" || not_here "cannot mount a tmpfs"
done
before_end() { kill_all; umount -l "$(node_dir 0)" "$(node_dir 1)"; }

port=$(( SD_BASE_PORT + 50 ))
catalog() { dog_on 0 catalog "$@"; }
client() { "$SD_PYTHON" -B "$SD_ROOT/scripts/tests/services/test-catalog-client.py" "$SD_BIND" $port "$@"; }
start_both() {
  local i
  for i in 0 1; do
    start_node $i -z $(( i + 1 )) --journal-size 32 --http-port $(( port + 3 * i )) --http-anonymous \
      --nfs --nfs-port $(( port + 3 * i + 1 )) --nfs-mount-port $(( port + 3 * i + 2 )) || return
  done
}
is_served() { local list; list=$(catalog list --json) && [[ $list == *'"s3"'*'"nfs"'* && $list != *'"holder": null'* ]]; }
wait_served() { wait_until 60 "holders of all catalogs" is_served; }
used_mb() { df -m --output=used "$(node_dir 0)" | tail -n 1; }
uses_less_than() { (( $(used_mb) < $1 )); }
fill_vdi() { yes | head -c 200M | dog_on 0 vdi write foreign; }
# damage PATTERN...: changes every match on both nodes. A save empties the logs first.
damage() {
  local i
  catalog save s3 settle && catalog save nfs settle && catalog delete-save s3 settle && catalog delete-save nfs settle || return
  for i in 0 1; do wait_until 60 "an empty journal" journal_is_empty $i || return; done
  kill_all
  client damage "$SD_STATE" "$@" && start_both
}

check "two nodes start" start_both || exit 1
check "they are formatted" wait_until 30 "a format" dog_on 0 cluster format --nodes 2 -c 2
check "both services run" wait_served || exit 1
check "a file system is created" dog_on 0 fs create home --root trust
data=(one/small:20:20000 one/large:2:300000 two/small:20:20000 /home/small:20:20000 /home/large:2:300000)
check "objects and files are stored" client put "${data[@]}" || exit 1
check "the file system gets a snapshot" dog_on 0 fs snapshot home -s daily
check_exit 0 "s3 .*$SD_BIND.* two" "list names holders and buckets" catalog list
check_exit 0 '"healthy": true' "check finds nothing" catalog check --data --json

phase "Save and restore"
check "S3 is saved in the cluster" catalog save s3 monday
check "NFS is saved in a directory" catalog save nfs monday --to "$work/archive"
check_exit 0 's3 +monday .* complete' "the save is listed" catalog saves
check_exit 9 'dog catalog' "its VDIs are guarded" dog_on 0 vdi delete .save.s3.monday+.http.data
check "objects are deleted" client delete one/large:2 two/small:20
check "others take their space" client put one/other:2:300000
check "the snapshot is deleted" dog_on 0 fs delete home@daily --yes
check "so is the file system" dog_on 0 fs delete home --yes
check "another is created" dog_on 0 fs create later
check_exit 5 'no save' "an unknown save is refused" catalog restore s3 tuesday --yes
check "S3 is restored" catalog restore s3 monday --yes
check "NFS is restored" catalog restore nfs monday --from "$work/archive" --yes
check "everything is back" client get "${data[@]}" /home@daily/large:2:300000
check_exit 1 'other0: 404' "later objects are gone" client get one/other:1
check_exit 5 '' "so is the later file system" dog_on 0 fs info later
check "the save is deleted" catalog delete-save s3 monday

phase "Damage"
check "a bucket gets several pages of keys" client put three/leaf:200:0
check "such a page, an object and a file are damaged in all copies" damage "leaf177[^>]" '<one/small7>' '</home/small7>'
check "the catalogs are served" wait_served
check_exit 1 '^one/small7: 5..; /home/small7: 5$' "only those two fail" client get "${data[@]}"
check_exit 6 'one/small7' "check names the object" catalog check s3
check_exit 6 'three: .* damaged after leaf1' "... where the lost keys begin" catalog check s3
check_exit 6 'three: .* damaged before leaf' "... where they end" catalog check s3
check_exit 6 'home:/small7' "... and the file" catalog check nfs
check_exit 6 'one/small7' "so does cluster check" dog_on 0 cluster check
catalog salvage s3 --yes >"$work/salvage"
check "S3 is salvaged" test $? = 0
check_exit 0 'one/small7' "salvage names the lost object" cat "$work/salvage"
check_exit 0 'three: objects lost in all: [0-9]{1,2}$' "... the number of lost keys" cat "$work/salvage"
check_exit 0 'home:/small7' "... and the lost file" catalog salvage nfs --yes
check "no damage is left" catalog check --data
check "both can be stored again" client put one/small:8:20000 /home/small:8:20000
check "all the rest was kept" client get three/leaf:2:0 "${data[@]}"
for service in s3 nfs; do check "the damaged state of $service is deleted" catalog delete-save $service before-salvage-1; done

phase "A full cluster"
before=$(used_mb)
check_exit 1 ': 507$' "small objects fill it" client put one/fill:3000:60000
check "reads go on" client get "${data[@]}"
check "so do deletes" client delete one/fill:1200
check "the space returns" wait_until 60 "free space" uses_less_than $(( before + 10 ))
check "a VDI is created" dog_on 0 vdi create foreign 1G
check_exit 4 '' "it fills the cluster" fill_vdi
head -c 16M /dev/zero | tee "$(node_dir 0)/ballast" >"$(node_dir 1)/ballast"  # so that it stays full
kill_all
check "the nodes restart" start_both
check "the catalogs are taken over" wait_served
check_exit 1 ': 507$' "uploads fail" client put two/more:200:60000
check_exit '[1-9]' '' "so does a save" catalog save s3 full
check "reads go on" client get "${data[@]}"
check "so do deletes" client delete "${data[@]}"
check "nothing is damaged" catalog check --data
summary
