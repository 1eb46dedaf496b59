#!/usr/bin/env bash
# Unpacks Boost's headers for the installed Boost.Context into build/boost/, for `scripts/setup.sh --minimal`.
# Installing the development packages takes 190 MB, most of it for libraries that Sheepdog does not use.
#
#   scripts/toolchain/boost-headers.sh           download with apt and unpack; needs no root
#   scripts/toolchain/boost-headers.sh --check   exit 0 if the headers are installed or unpacked already
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
# shellcheck source=scripts/toolchain/packages.sh
source "$root/scripts/toolchain/packages.sh"
installed=$(installed_packages)
# After an upgrade of the system, apt offers only the newest of the installed versions.
# There may be none yet, which --check must report as "missing" rather than as an error.
version=$(grep -xE "$boost_library" <<<"$installed" | grep -o '1\.[0-9]*' | sort -V | tail -n 1) || true
target=$root/build/boost
unused=(accumulators archive atomic bimap compute contract fiber function_types fusion geometry gil graph hana histogram
  hof icl interprocess iostreams json lambda log math metaparse mpi mpl msm multi_index multiprecision mysql numeric
  outcome parameter pfr phoenix polygon process property_tree proto python qvm random range serialization sort spirit
  test thread tti type_erasure typeof units url vmd wave winapi xpressive)

case ${1-} in
  '') ;;
  --check)
    grep -qxE "$boost_development" <<<"$installed" || grep -qsF "VERSION \"${version/./_}\"" "$target/boost/version.hpp"
    exit ;;
  *) sed -n '2,/^set /{/^#/s/^# \{0,1\}//p}' "$0"; [[ $1 == -h || $1 == --help ]] && exit 0; exit 64 ;;
esac

[[ -n $version ]] || { echo "Boost.Context is not installed: run scripts/setup.sh --minimal" >&2; exit 2; }
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
(( EUID != 0 )) || chown _apt "$work"  # apt downloads as this user
(cd "$work" && apt-get -q -o Acquire::Retries=3 download "libboost$version-dev")

# The rename at the end keeps an interrupted run from passing --check.
rm -rf "$target.new"
mkdir -p "$target.new"
dpkg-deb --fsys-tarfile "$work"/*.deb |
  tar -x -C "$target.new" --strip-components=3 "${unused[@]/#/--exclude=./usr/include/boost/}" ./usr/include/boost
rm -rf "$target"
mv "$target.new" "$target"
if (( EUID == 0 )); then  # after sudo, the owner of the tree must still be able to build
  chown --reference="$root" "$root/build"
  chown -R --reference="$root" "$target"
fi
