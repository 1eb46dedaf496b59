# Drives the monitor's page through browser.py. To be sourced after lib.sh.
# shellcheck shell=bash

need_browser() {
  chromium=$(command -v chromium-headless-shell || command -v chromium) ||
    not_here "chromium-headless-shell is missing (scripts/setup.sh installs it)"
}

# open_page PORT
open_page() {
  coproc browser { exec "$SD_PYTHON" "$SD_ROOT/scripts/tools/browser.py" "$chromium" "http://127.0.0.1:$1/"; }
  browser_pid=$! to_browser=${browser[1]} from_browser=${browser[0]}
}

close_page() {
  exec {to_browser}>&-
  wait "$browser_pid" 2>/dev/null
}

# page COMMAND...: see browser.py.
page() {
  local reply=''
  echo "$*" >&"$to_browser" && read -r -t 150 reply <&"$from_browser"
  [[ $reply == ok ]] || { echo "${reply:-the browser does not reply}"; return 1; }
}
