#!/bin/sh
# Writes what is made from the programs' own words: manual pages and completion. They cannot fall behind them.
#
#   scripts/packaging/documents.sh DIRECTORY-OF-PROGRAMS DIRECTORY-TO-WRITE-TO
set -eu
bin=$1 out=$2
mkdir -p "$out"

# page PROGRAM SECTION: what --help says, as a manual page.
page() {
  PATH=$bin:$PATH "$1" --help | awk -v name="$1" -v section="$2" '
    function text(line) { gsub(/\\/, "\\e", line); gsub(/-/, "\\-", line); return line ~ /^[.\x27]/ ? "\\&" line : line }
    NR == 1 {
      sub("^" name ": ", "")
      printf ".TH %s %s \"\" \"sheepdog\"\n.SH NAME\n%s \\- %s\n.SH USAGE\n.nf\n", toupper(name), section, name, text($0)
      next
    }
    { print text($0) }
    END { print ".fi" }' >"$out/$1.$2"
}
page sheep 8
page shepherd 8
page sheepfs 1
page sheepsim 1
page storedump 8
"$bin/dog" manual >"$out/dog.1"
gzip -9nf "$out"/*.[18]
gzip -9n <"$(dirname "$0")/changelog" >"$out/changelog.gz"
"$bin/dog" completion bash >"$out/dog.bash"
"$bin/dog" completion zsh >"$out/_dog"
