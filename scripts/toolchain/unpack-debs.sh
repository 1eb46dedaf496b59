#!/usr/bin/env bash
# Unpacks packages of any tested Debian release, with their dependencies, into a directory. Installs nothing and needs
# no root. Does nothing if the directory was made by the same command.
#
#   scripts/toolchain/unpack-debs.sh DIRECTORY 12|13 ARCHITECTURE PACKAGE...
#
# Exit code 77: the mirror is unreachable.
set -euo pipefail
# shellcheck source=scripts/toolchain/mirror.sh
source "$(dirname "${BASH_SOURCE[0]}")/mirror.sh"
(( $# >= 4 )) || { sed -n '2,/^set /{/^#/s/^# \{0,1\}//p}' "$0" >&2; exit 64; }
target=$(realpath -m "$1") debian=$2 architecture=$3 contents=${*:2}
shift 3

mkdir -p "${target%/*}"
exec {lock}>"$target.lock"
flock "$lock"
if grep -qsxF "$contents" "$target/.contents"; then exit 0; fi
[[ ! -e $target || -e $target/.contents ]] || { echo "$target exists, and was not made by this script" >&2; exit 1; }

find_mirror "$debian"
work=$(mktemp -d "$target.XXXXXX")
trap 'rm -rf "$work"' EXIT
mkdir -p "$work"/{lists/partial,archives/partial,root}
: >"$work/status"
echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror $suite main" >"$work/sources.list"
# With its own Dir, apt reads neither this system's state nor its hooks.
cat >"$work/apt.conf" <<END
Dir { State "$work"; State::status "$work/status"; Cache "$work"; Etc "$work"; Log "$work"; };
APT { Architecture "$architecture"; Architectures "$architecture"; Sandbox::User "$(id -un)"; };
Acquire { Languages none; Retries 3; };
END
mkdir "$work"/{apt.conf,preferences,sources.list}.d
export APT_CONFIG=$work/apt.conf
apt-get -qq update --error-on=any >&2
apt-get -qq install --download-only --no-install-recommends "$@" >&2

# Debian 12's packages assume these links, and Debian 13's need them.
for name in bin sbin lib lib64; do mkdir -p "$work/root/usr/$name" && ln -s "usr/$name" "$work/root/$name"; done
for package in "$work"/archives/*.deb; do
  dpkg-deb --fsys-tarfile "$package" | tar -x --keep-directory-symlink --no-same-owner --no-same-permissions -C "$work/root"
done
while IFS= read -rd '' link; do
  ln -sfn "$(realpath -ms --relative-to="${link%/*}" "$work/root$(readlink "$link")")" "$link"
done < <(find "$work/root" -lname '/*' -print0)
echo "$contents" >"$work/root/.contents"
rm -rf "$target"
mv "$work/root" "$target"
