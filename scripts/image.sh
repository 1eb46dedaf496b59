#!/usr/bin/env bash
# Builds the OCI image for Kubernetes from the Debian packages, without a container engine, and prints the path of its
# archive. It has sheep, dog and sheepdog-csi on this system's Debian release. Needs root.
#
#   scripts/image.sh [--packages DIRECTORY] [--out FILE]
#     --packages DIRECTORY   use these packages instead of running scripts/package.sh
#     --out FILE             default: build/sheepdog-image.tar
set -euo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
# shellcheck source=scripts/toolchain/mirror.sh
source "$SD_ROOT/scripts/toolchain/mirror.sh"
packages='' out=$SD_ROOT/build/sheepdog-image.tar
read_options '--packages=packages --out=out' "$@"
(( EUID == 0 )) || die "only root can install packages into the image; use sudo"

"$SD_ROOT/scripts/setup.sh" --image >&2
if [[ -z $packages ]]; then
  "$SD_ROOT/scripts/package.sh" >&2
  packages=$SD_ROOT/build/packages
fi
umask 022
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
chmod 755 "$work"  # apt reads the packages as another user
for name in sheepdog{,-tools,-csi}; do
  found=("$packages/$name"_*.deb)
  [[ ${#found[@]} == 1 && -f ${found[0]} ]] || die "$packages must have exactly one package $name"
  install -m 644 "${found[0]}" "$work/$name.deb"
done
version=$(dpkg-deb --field "$work/sheepdog.deb" Version)

find_mirror "$(own_debian)"
sources=("deb $mirror $suite main")
# shellcheck disable=SC2016  # apt expands $(SITE)
security=$(apt-get indextargets --format '$(SITE)' 'Label: Debian-Security' 'Created-By: Packages' | sed -n 1p)
if [[ -n $security ]]; then sources+=("deb $security $suite-security main"); else warn "the image gets no security updates"; fi
# shellcheck disable=SC2016  # $1 is the new system, which must not keep this machine's settings
unshare --mount mmdebstrap --variant=essential --hook-dir=/usr/share/mmdebstrap/hooks/file-mirror-automount \
  --include=ca-certificates,jq --include="$work"/sheepdog{,-tools,-csi}.deb --dpkgopt=force-unsafe-io \
  --dpkgopt=path-exclude=/usr/share/{doc,info,locale,man}/'*' --dpkgopt='path-include=/usr/share/doc/*/copyright' \
  --customize-hook='rm -f "$1/etc/hostname" "$1/etc/resolv.conf" "$1/etc/apt/sources.list"' \
  "$suite" "$work/root.tar" "${sources[@]}" >&2

image=$work/layout:$version
umoci init --layout "$work/layout"
umoci new --image "$image"
umoci raw add-layer --image "$image" "$work/root.tar"
umoci config --image "$image" --config.entrypoint sheepdog-csi --config.env PATH=/usr/sbin:/usr/bin:/sbin:/bin \
  --config.label "org.opencontainers.image.version=$version"
umoci gc --layout "$work/layout"
mkdir -p "$(dirname "$out")"
tar -C "$work/layout" -cf "$out" oci-layout index.json blobs
echo "$out"
