# Finds the Debian mirror that apt uses here. To be sourced.
# shellcheck shell=bash
# shellcheck disable=SC2034  # the results are for the caller

# The number of this system's release, or 13 if it is neither Debian 12 nor 13.
own_debian() { if grep -qs '^12\.' /etc/debian_version; then echo 12; else echo 13; fi; }

# find_mirror 12|13: sets `mirror`, `suite` and perhaps `http_proxy`. Exits with 77 if there is no such mirror.
find_mirror() {
  case $1 in
    12) suite=bookworm ;;
    13) suite=trixie ;;
    *) echo "the Debian release must be 12 or 13, not '$1'" >&2; exit 64 ;;
  esac
  # shellcheck disable=SC2016  # apt expands $(SITE)
  mirror=$(apt-get indextargets --format '$(SITE)' 'Label: Debian' 'Component: main' 'Created-By: Packages' | sed -n 1p)
  local proxy
  proxy=$(apt-config dump --format '%v%n' Acquire::http::Proxy | sed -n 1p)
  [[ -z $proxy ]] || export http_proxy=$proxy
  if [[ -z $mirror ]] || ! curl -sfIo /dev/null --max-time 60 "$mirror/dists/$suite/Release"; then
    echo "apt has no reachable mirror of Debian $1" >&2
    exit 77
  fi
}
