#!/usr/bin/env bash
# Puts what the Kubernetes tests need and Debian lacks into build/kubernetes: Kubernetes, etcd and Helm from conda-forge,
# and the CSI sidecars and csi-sanity from their Go modules. Exit code 77: micromamba or Go 1.26 is missing.
set -euo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"
kept=$SD_ROOT/build/kubernetes csi=github.com/kubernetes-csi
provisioner=v6.4.1 resizer=v2.3.1 snapshotter=v8.6.0  # as in the chart's values.yaml
mkdir -p "$kept/go" && cd "$kept/go"

if [[ ! -x $kept/conda/bin/kubelet ]]; then
  command -v micromamba >/dev/null || not_here "micromamba is missing"
  micromamba create -qy -p "$kept/conda" -c conda-forge kubernetes-{server,client,node}=1.34 kubernetes-helm etcd
fi

if [[ ! -d $kept/crd ]]; then
  command -v go >/dev/null || not_here "Go is missing"
  rm -f go.mod && go mod init tools
  # These lines pin the modules of Kubernetes.
  grep ^replace "$(go list -m -f '{{.GoMod}}' $csi/external-provisioner/v6@$provisioner)" >>go.mod
  go get -tool $csi/external-provisioner/v6/cmd/csi-provisioner@$provisioner $csi/csi-test/v5/cmd/csi-sanity@v5.6.0 \
    $csi/external-resizer/v2/cmd/csi-resizer@$resizer \
    $csi/external-snapshotter/v8/cmd/{csi-snapshotter,snapshot-controller}@$snapshotter \
    $csi/node-driver-registrar/cmd/csi-node-driver-registrar@v1.3.1-0.20261123145223-94d9281501c9
  CGO_ENABLED=0 go build -mod=mod -gcflags=all='-N -l -dwarf=false' -ldflags='-s -w' -o bin/ tool
  cp -r --no-preserve=mode "$(go list -m -f '{{.Dir}}' $csi/external-snapshotter/client/v8)/config/crd" "$kept/"
fi
