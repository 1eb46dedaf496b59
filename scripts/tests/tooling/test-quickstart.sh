#!/usr/bin/env bash
# Runs scripts/quickstart.sh from a clone on a minimal Debian, and prints its time, download size and installed size.
# Fails if it installs more than 500 MB. Needs root and apt's mirror.
#
#   scripts/test-quickstart.sh [--debian 12|13] [--packages | --tests] [--system TARBALL] [--ccache] [--keep]
#     --debian N         the release; by default this system's
#     --packages         then also build the packages there, and use them on further minimal systems
#     --tests            run scripts/test.sh there instead
#     --system TARBALL   reuse a pristine system (see scripts/toolchain/minimal-debian.sh)
#     --ccache           compile with this machine's compiler cache, and its versions of the installed headers.
#                        Much faster, but the time is not a newcomer's. Another Debian release gets few hits
set -uo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "$(realpath "${BASH_SOURCE[0]}")")/../../lib.sh"
debian='' packages=0 tests=0 tarball='' use_ccache=0 limit_mb=500
read_options '--debian=debian --packages!=packages --tests!=tests --system=tarball --ccache!=use_ccache' "$@"
(( EUID == 0 )) || not_here "only root can install a system"
unshare --mount --pid --fork true || not_here "mount and process namespaces are not allowed"
private_cluster test-quickstart
system=$SD_STATE/system clone=$SD_STATE/system/root/sheepdog log=$SD_STATE/quickstart.log

copy_tree() {
  if [[ -e $SD_ROOT/.git ]]; then
    git clone -q --depth 1 "file://$SD_ROOT" "$clone"
  else
    mkdir "$clone" && tar -c -C "$SD_ROOT" --exclude=./build . | tar -x -C "$clone"
  fi
}

# inside COMMAND...: runs it in the clone, and appends its output to the log. `shared` lists pairs of a directory of
# this machine and its mount point. The mounts and all processes end with the command.
shared=()
inside() {
  # shellcheck disable=SC2016
  unshare --mount --pid --fork --kill-child bash -c '
    system=$1; shift
    mount --bind "$system" "$system" && mount -t proc proc "$system/proc" && mount -t devpts devpts "$system/dev/pts" || exit 1
    while [[ $1 != -- ]]; do mkdir -p "$system$2" && mount --rbind "$1" "$system$2" && shift 2 || exit 1; done
    cd "$system" && /sbin/pivot_root . . && umount -l . || exit 1  # a plain chroot may not make namespaces
    exec env -i -C /root/sheepdog PATH=/usr/sbin:/usr/bin:/sbin:/bin HOME=/root "${@:2}"' \
    - "$system" "${shared[@]}" -- SD_JOBS="$SD_JOBS" SD_SHEEP_ARGS="$SD_SHEEP_ARGS" "$@" </dev/null >>"$log" 2>&1 ||
    { tail -n 30 "$log"; return 1; }
}

# The figure that apt reports as "additional disk space" is the growth of this sum.
packages_kib() {
  dpkg-query --admindir="$system/var/lib/dpkg" -W -f '${Installed-Size}\n' | awk '{ sum += $1 } END { print sum }'
}
measure() {
  local headers_kib
  headers_kib=$(du -sk "$clone/build/boost" | cut -f 1)
  installed_mb=$(( (($(packages_kib) - before_kib + headers_kib) * 1024 + 999999) / 1000000 ))
}
downloaded_mb() {
  awk '$1 == "Fetched" { gsub(",", "", $2); sum += $2 / ($3 == "MB" ? 1 : $3 == "kB" ? 1e3 : 1e6) }
       END { printf "%.0f", sum }' "$log"
}

create_system() { "$SD_ROOT/scripts/toolchain/minimal-debian.sh" "$system" "${tarball:-$SD_STATE/system.tar}" "$debian"; }
run_quietly create_system
(( code != 77 )) || not_here "$output"
(( code == 0 )) || die "cannot create a minimal system: $output"
check "the tree is cloned into a minimal Debian $(<"$system/etc/debian_version")" copy_tree || exit 1

# This machine's files in /usr/include of the packages that both systems have.
common_headers() {
  # shellcheck disable=SC2016  # dpkg-query expands it
  local format='${binary:Package}\n' path
  comm -12 <(dpkg-query --admindir="$system/var/lib/dpkg" -W -f "$format" | sort) <(installed_here "$format" | sort) |
    xargs dpkg-query -L | grep ^/usr/include/ |
    while IFS= read -r path; do [[ ! -f $path || -L $path ]] || printf '%s\0' "$path"; done
}
installed_here() { dpkg-query -W -f "\${db:Status-Status} $1" | sed -n 's/^installed //p'; }

# A point release changes a few headers, after which nothing would hit the cache. Another release keeps its own.
cache_settings=()
share_cache() {
  if [[ $(cut -d. -f1 /etc/debian_version) == "$(cut -d. -f1 "$system/etc/debian_version")" ]]; then
    common_headers | xargs -0 cp --parents --preserve=timestamps -t "$system" || return 1
  fi
  shared+=("$(ccache -k cache_dir)" /root/.cache/ccache)
  # The locale is part of the cache's keys. With its default size limit, ccache would evict this machine's entries.
  mapfile -t cache_settings < <(env | grep -E '^(LANG|LC_ALL|LC_CTYPE|LC_MESSAGES)='; echo CCACHE_MAXSIZE=0)
}

if (( tests )); then
  shared=(/dev /dev /sys /sys)
  if (( use_ccache )); then
    check "the tests' packages are installed" inside scripts/setup.sh --quick && share_cache || exit 1
  fi
  check "scripts/test.sh passes" inside "${cache_settings[@]}" scripts/test.sh
  grep -E 'SKIPPED|FAILED|CPU minutes|^[0-9]+ passed' "$log"
  summary
  exit
fi

before_kib=$(packages_kib) begin=$SECONDS
if (( use_ccache )); then
  check "the minimal set is installed" inside scripts/setup.sh --minimal || exit 1
  measure
  share_cache || exit 1
  check "the quickstart succeeds" inside "${cache_settings[@]}" scripts/quickstart.sh || exit 1
else
  check "the quickstart succeeds" inside bash -c 'TIMEFORMAT="CPU: %0U s user, %0S s system"; time scripts/quickstart.sh' || exit 1
  step "$(grep ^CPU: "$log")"
  measure
fi
step "$(( SECONDS - begin )) s with $SD_JOBS jobs, $(downloaded_mb) MB downloaded, $installed_mb MB installed"
check "it ran to its end" grep -q 'All checks passed' "$log"
check "it installs at most $limit_mb MB" test "$installed_mb" -le "$limit_mb"
check "nothing is left to install" inside scripts/setup.sh --minimal --check
(( packages )) || { summary; exit; }

phase "Packages"
check "they are built there" inside scripts/package.sh || exit 1
system=$SD_STATE/second shared=("$clone" /root/sheepdog)
check "a second minimal system" create_system || exit 1
check "apt installs them" inside DEBIAN_FRONTEND=noninteractive bash -ec \
  'apt-get update; apt-get install -y ./build/packages/sheepdog{,-tools,-sim}_*.deb; apt-get install -y --no-install-recommends qemu-utils e2fsprogs'
check "their programs do the quickstart's job" inside scripts/quickstart.sh --installed
check "their simulator runs" inside sheepsim --seed 1
check "the tutorial works with them under systemd" "$SD_ROOT/scripts/tests/tooling/test-tutorial.py" \
  --packages "$clone/build/packages" --debian "$(cut -d. -f1 "$system/etc/debian_version")" \
  --system "${tarball:-$SD_STATE/system.tar}"
summary
