# What each page of the manual assumes, and what must be true after its commands. Sourced by test-docs-page.sh.
#
#   PAGE_setup                runs first
#   PAGE_before_SECTION_N     runs before the Nth block under that heading: events, and actions on other machines
#   PAGE_verify               runs last
# shellcheck shell=bash

# A VDI with random contents, which are also in the file NAME.data.
fill_vdi() {
  test_data 9M >"$1.data"
  dog vdi import "$1.data" "$1" --format raw
}
vdi_equals() { dog "${@:3}" vdi read "$1" | cmp - "$2"; }  # VDI FILE [DOG OPTIONS]
json_holds() { dog --json "${@:2}" | jq --exit-status "$1"; }  # FILTER DOG ARGUMENTS...
# The check exits with 6 when it warns.
warns_only_of() {
  jq --exit-status --arg code "$1" '[.findings[] | select(.severity != "note").code] | unique == [$code]' \
    <<<"$(dog --json cluster check)"
}

# The README starts its own cluster.
README_setup() { unset SHEEPDOG_SHEEP_STORE_SIZE; }
README_verify() { :; }

install_setup() { :; }
install_before_set_up_by_hand_3() {
  for address in 10.0.0.{2,3}; do
    start_daemon "$address" sheep --config /etc/sheepdog/sheep.conf --bind-addr "$address" --seed 10.0.0.1:7000 \
      --disk "/mnt/$address" --nbd-socket "/run/$address.sock" "/var/lib/$address"
  done
}
install_verify() {
  json_holds 'map(select(.state == "used") | .store) == ["extent", "extent", "extent"]' drive list
  json_holds '.copies == 3 and .min_copies == 2' vdi info vm1
  dog cluster wait healthy
  if nbdinfo nbd://10.0.0.1/vm1; then die "a client without a key was served"; fi
}

volumes_setup() { start_site 6; }
volumes_before_roll_back_1() { stop_guest; }
volumes_verify() {
  json_holds '.size == 40 * pow(2; 30) and .policy == "4:2"' vdi info web2
  [[ $(dog vdi list --quiet | sort | xargs) == 'archive web1 web2' ]]
}

locks_setup() { start_site 3; }
locks_before_fail_over_1() { dog --json vdi lock show db | grep -F '"vm7-a"'; }
locks_verify() { unlocked; }

stores_setup() {
  start_site 3
  fill_vdi web1
}
stores_verify() {
  json_holds 'map(select(.state == "used") | .store) == ["plain"]' drive list 10.0.0.1
  vdi_equals web1 web1.data
}

vhost-user_setup() { start_site 3; }
vhost-user_verify() { wait_until 30 'the attachment to release its lock' unlocked; }

backups_setup() {
  start_site 3
  fill_vdi web1
  qemu-img convert -f raw -O qcow2 web1.data debian.qcow2
}
backups_verify() {
  vdi_equals copy web1.data
  vdi_equals old-web1 web1.data
  cmp debian.raw web1.data
}

issue_s3_certificate() {  # ADDRESS
  dog security init ca
  dog security issue node s3 --ca ca --address "$1"
  export AWS_CA_BUNDLE=$PWD/ca/ca-cert.pem
}
s3_settings() { printf '%s\n' 'http-port = 8000' "http-cert = $PWD/ca/s3/server-cert.pem" "http-key = $PWD/ca/s3/server-key.pem"; }
add_s3_user() { dog_at "$1" --json http user add "$2" >user.json; }
write_credentials() {  # ADDRESS USER FILE
  wait_until 60 "the S3 gateway" add_s3_user "$1" "$2"
  jq -r '.keys[0] | "[default]\naws_access_key_id = \(.access)\naws_secret_access_key = \(.secret)"' user.json >"$3"
  echo "ca_bundle = $AWS_CA_BUNDLE" >>"$3"
}
protection_setup() {
  start_remote 10.1.0.1
  issue_s3_certificate 10.1.0.1
  s3_settings >>/var/lib/10.1.0.1/etc/sheepdog/sheep.conf
  stop_daemon 10.1.0.1
  for address in 10.1.0.{1..3}; do
    start_remote "$address"
    dog_at "$address" cluster wait healthy
  done
  cp "$(key_of 10.1.0.1)" west.key
  write_credentials 10.1.0.1 backup s3.credentials
  dog_at 10.1.0.1 bucket create backup --owner backup
  start_site 3
  fill_vdi shop-os
  fill_vdi shop-db
}
protection_before_fail_over_1() {
  for node in sheep 10.0.0.{2,3}; do crash_daemon "$node"; done
}
protection_before_fail_back_1() {
  west vdi read shop-db | cmp - shop-db.data
  systemctl start sheep
  for address in 10.0.0.{2,3}; do start_remote "$address"; done
  wait_until 60 "two primaries" json_holds '.state == "split-brain"' mirror status shop
}
protection_before_switch_over_1() {
  test_data 9M >newer.data
  west vdi write shop-db <newer.data
}
protection_verify() {
  for vdi in shop-os test-os restored-shop-os; do vdi_equals $vdi shop-os.data; done
  for vdi in test-db shop-db-before; do vdi_equals $vdi shop-db.data; done
  for vdi in shop-db restored-shop-db; do vdi_equals $vdi newer.data; done
  json_holds '.role == "primary"' mirror status shop
  json_holds 'length == 2 and all(.kept > 0)' schedule list
  json_holds '.protected' vdi info shop-db
}

start_labelled() {  # NUMBER CLASS RACK
  SHEEPDOG_SHEEP_NAME=h$1 SHEEPDOG_SHEEP_CLASS=$2 SHEEPDOG_SHEEP_LOCATION="rack=$3,host=h$1" start_remote "10.0.0.$1"
  wait_until 60 "the labels of h$1" json_holds ".serving" node info "h$1"
  dog cluster wait healthy
}
pools_setup() {
  start_site 3
  fill_vdi web1
}
pools_before_place_copies_by_rack_1() {
  for i in 2 3; do
    stop_daemon "10.0.0.$i"
    start_labelled "$i" hdd "r$i"
  done
}
pools_before_create_a_pool_1() { for i in 1 2 3; do start_labelled $(( i + 3 )) ssd "r$i"; done; }
pools_before_quota_1() { json_holds '.pool == "fast"' vdi info web1; }
pools_verify() {
  json_holds 'map([.name, .failure_domain, .nodes, .vdis]) == [["default", "rack", 3, 2]]' pool list
  vdi_equals web1 web1.data
}

limits_setup() { start_site 3; }
limits_verify() { json_holds '.limits | all(. == null)' vdi info batch; }

configuration_setup() { start_site 3; }
configuration_verify() {
  stop_daemon sheep
  json_holds 'length == 3' node list  # through the second address in dog.conf
}

# This machine is the new node 10.0.0.4.
operations_setup() {
  for address in 10.0.0.{1..3}; do start_remote "$address"; done
  printf '%s\n' 'address = "10.0.0.1, 10.0.0.2"' "cluster-key = $(key_of 10.0.0.1)" >/etc/sheepdog/dog.conf
  dog cluster wait healthy
  mkdir -p /mnt/drive1/sheep
  fill_vdi web1
}
operations_before_replace_a_drive_1() {
  systemctl stop sheep
  rm -r /mnt/drive2/sheep
  systemctl start sheep
  wait_until 60 "recovery, after which only the drive is a warning" warns_only_of DISK_REFUSED
}
operations_before_cold_start_2() {
  for node in sheep 10.0.0.{1..3}; do wait "${pids[$node]:?}"; done
  for address in 10.0.0.{3,2,1}; do start_remote "$address"; done
}
operations_before_replace_a_node_1() {
  crash_daemon 10.0.0.3
  wait_until 60 "the dead node to count as down" json_holds 'any(.address == "10.0.0.3:7000" and (.up | not))' node list
  start_remote 10.0.0.5
  wait_until 60 "the new node to join" json_holds 'any(.address == "10.0.0.5:7000" and .up)' node list
}
operations_before_checks_and_scrub_1() {
  wait_until 60 "the witness to join" json_holds 'any(.address == "10.0.0.9:7102" and .up)' node list
  dog cluster wait healthy
}
operations_verify() {
  wait_until 60 "the removed nodes to leave, and the witness to join" json_holds \
    'map(.address) | sort == ["10.0.0.1:7000", "10.0.0.2:7000", "10.0.0.5:7000", "10.0.0.9:7102"]' node list
  dog node drain 10.0.0.9:7102 --wait
  systemctl stop shepherd
  dog cluster wait healthy
  vdi_equals web1 web1.data
}

troubleshooting_setup() {
  start_site 3
  fill_vdi web1
}
troubleshooting_verify() { vdi_equals web1 web1.data; }

disasters_setup() { troubleshooting_setup; }
disasters_before_a_lost_majority_1() {
  crash_daemon 10.0.0.2
  crash_daemon 10.0.0.3
  wait_until 60 "the majority to be lost" json_holds '.code == "NO_MAJORITY"' cluster info
  sleep 3  # a forced recovery is refused for one more lease, whose end no command shows
}
disasters_verify() { vdi_equals web1 web1.data; }

s3_setup() {
  start_site 3
  test_data 200K >cat.jpg
}
s3_before_store_objects_1() { wait_until 60 "the S3 gateway" dog http user list; }
s3_verify() { aws --endpoint-url https://10.0.0.1:8000 s3 cp s3://photos/cat.jpg - | cmp - cat.jpg; }

catalogs_setup() {
  start_site 3
  issue_s3_certificate 10.0.0.1
  s3_settings >>/etc/sheepdog/sheep.conf
  systemctl restart sheep
  test_data 200K >cat.jpg
  mkdir .aws
  write_credentials 10.0.0.1 alice .aws/credentials
  dog bucket create photos --owner alice
  aws --endpoint-url https://10.0.0.1:8000 s3 cp cat.jpg s3://photos/
}
catalogs_verify() { s3_verify; }

files_setup() {
  [[ -w /dev/fuse ]] || not_here "sheepfs needs /dev/fuse"
  start_site 3
  test_data 8M >image.raw
}
# In place of the page's mount command.
files_before_snapshots_and_checks_1() {
  wait_until 60 "the NFS server" nfs-ls 'nfs://10.0.0.1/home?nfsport=2049&mountport=2050'
}
files_verify() { vdi_equals web1 image.raw; }

monitoring_setup() {
  start_site 3
  export SHEEPDOG_SHEPHERD_FAILURE_TIMEOUT=1 SHEEPDOG_SHEPHERD_HEARTBEAT_INTERVAL=0.2
  start_daemon webhook "$SD_PYTHON" scripts/tools/webhook.py 8080
  printf '%s\n' '#!/bin/sh' 'echo "$*" >>~/logs/syslog' >tools/logger
  chmod +x tools/logger
}
monitoring_before_alerts_3() {
  wait_until 60 "the alert command" grep RECOVERY_OFF logs/syslog
  wait_until 60 "the webhook" grep 'firing RECOVERY_OFF' logs/webhook
}
monitoring_verify() { wait_until 60 "the end of the alert" grep 'resolved RECOVERY_OFF' logs/webhook; }
