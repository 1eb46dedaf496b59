# The packages for each job. "a|b" stands for whichever is installed, or else the first that apt offers. To be sourced.
# shellcheck shell=bash
# shellcheck disable=SC2034  # the scripts that source this use the lists

any_of() { local IFS='|'; echo "$*"; }
# Debian 12's default Boost, 1.74, is too old.
boost_library=$(any_of libboost-context1.{81..99}.0)
boost_development=$(any_of libboost-context1.{81..99}-dev)

libraries=(
  liburing-dev libblkid-dev libisal-dev libxxhash-dev libzstd-dev libssl-dev libcli11-dev libspdlog-dev libfmt-dev
  libprotozero-dev
  nlohmann-json3-dev libfuse3-dev libsqlite3-dev libpugixml-dev libtomlplusplus-dev libnl-genl-3-dev libcurl4-openssl-dev
)
for_building=(g++ cmake ninja-build 'pkgconf|pkg-config' ccache "${libraries[@]}")
# boost-headers.sh provides Boost's headers.
for_quickstart=("${for_building[@]}" "$boost_library" qemu-utils e2fsprogs util-linux)
for_csi=(libgrpc++-dev libprotobuf-dev protobuf-compiler libmount-dev)
for_packaging=("${for_building[@]}" "$boost_development" libdpdk-dev dpkg-dev file "${for_csi[@]}")
for_image=(mmdebstrap umoci curl)
for_quick_tests=(
  "${for_building[@]}" "$boost_development" mold git
  # test frameworks
  libgtest-dev libgmock-dev librapidcheck-dev python3 python3-pytest python3-yaml
  # real clients to test with, and what the scripts call
  qemu-utils libnbd-bin python3-libnbd libnfs-utils fuse3 python3-boto3 python3-swiftclient
  e2fsprogs util-linux iproute2 procps jq curl openssl xz-utils
)
for_ci=(
  "${for_quick_tests[@]}" "${for_csi[@]}" dpkg-dev file
  # a second compiler, which also fuzzes; linters
  clang-19 clang-format-19 libclang-rt-19-dev llvm-19 ca-certificates clang-tidy-19 shellcheck flake8 mypy
  perl libperl-critic-perl eslint node-typescript
  # more clients, servers to compare with, and more of what the scripts call
  qemu-system-x86 fio nbd-client nbdkit iptables btrfs-progs xfsprogs kmod python3-grpcio python3-protobuf
  awscli s3cmd rclone zstd bzip2
  # checking packages and their units, systems to install them on; a browser for the monitor's page
  lintian man-db systemd python3-seccomp debootstrap 'chromium-headless-shell|chromium|chromium-browser'
)
for_tests=("${for_ci[@]}" libdpdk-dev dpdk libmimalloc-dev)
for_guests=("${for_tests[@]}" seabios busybox-static cpio libvirt-{daemon,daemon-driver-qemu,clients})
for_long_tests=("${for_guests[@]}" g++-aarch64-linux-gnu "${for_image[@]}" socat)

installed_packages() { dpkg-query -W -f '${Package} ${db:Status-Status}\n' | awk '$2 == "installed" { print $1 }'; }

# Proxmox VE, for one, has these programs in a package that conflicts with Debian's.
has_program_of() {
  case $1 in
    qemu-utils) command -v qemu-img && command -v qemu-io ;;
    qemu-system-x86) command -v qemu-system-x86_64 ;;
    *) false ;;
  esac >/dev/null
}

# offered_names ENTRY...: prints one name for each entry. Fails if apt offers no package for one of them.
offered_names() {
  local entry name offered status=0
  offered=$(apt-cache pkgnames)
  for entry in "$@"; do
    for name in ${entry//|/ }; do
      if grep -qxF -- "$name" <<<"$offered"; then echo "$name"; continue 2; fi
    done
    echo "${entry%%|*}"
    echo "apt offers no package ${entry%%|*} or alternative to it; check its sources" >&2
    status=1
  done
  return $status
}
