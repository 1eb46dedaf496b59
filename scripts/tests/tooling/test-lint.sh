#!/usr/bin/env bash
# Tests the linter on a small tree with one mistake for each tool: new files fail, exempt and moved ones do not.
#
#   scripts/tests/tooling/test-lint.sh
set -uo pipefail
# shellcheck source=scripts/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../lib.sh"
read_options "" "$@"

tree=$(mktemp -d)
trap 'rm -rf "$tree"' EXIT
mkdir -p "$tree"/{scripts,core/old,core/new,core/moved,build/release}
cp -r "$SD_ROOT/scripts/lint" "$tree/scripts/"
cd "$tree" || exit 1
echo '[]' >build/release/compile_commands.json
printf '%s\n' core/old/kept.cpp core/old/moving.cpp scripts/old.sh >scripts/lint/exempt.txt
export XDG_CACHE_HOME=$tree/cache
lint=scripts/lint/lint.py

mistake='inline double half(int n) { return 1.0 * (n / 2); }'
echo "$mistake" | tee core/old/kept.cpp core/moved/moving.cpp >core/old/kept.hpp
echo core/old/kept.hpp >>scripts/lint/exempt.txt
printf '#include "core/old/kept.hpp"\n#include "core/new/new.hpp"\n' >core/new/new.cpp
: >core/new/new.hpp
# shellcheck disable=SC2016
printf '#!/bin/sh\nrm $1\n' >scripts/old.sh
check_exit 0 '^1 passed, 0 failed' "exempt and moved files are left alone" $lint 'clang-tidy|shellcheck'

echo "${mistake/half/other}" >core/new/new.hpp
check_exit 1 'new.hpp.*bugprone-integer-division' "a header that changed is linted again" $lint clang-tidy
echo 'int crash() { int* p = nullptr; return *p; }' >core/new/new_test.cpp
check_exit 1 'new_test.cpp.*NullDereference' "the analyzer reads tests" $lint 'clang-tidy core tests'
cp scripts/old.sh scripts/postinst
check_exit 1 SC2086 "shellcheck reads a script without a suffix" $lint shellcheck
echo 'import os' >scripts/test-unused.py
check_exit 1 F401 "flake8 reads tests" $lint flake8
printf 'def untyped(x):\n    return x\n' >scripts/tool.py
check_exit 1 no-untyped-def "mypy requires annotations" $lint mypy
echo 'print 1;' >scripts/loose.t
check_exit 1 RequireUseStrict "perlcritic reads tests" $lint perlcritic
echo 'export const show = text => { document.body.innerHTML = text; };' >core/new/page.js
check_exit 1 no-restricted-properties "ESLint rejects text that becomes HTML" $lint '^eslint'
check_exit 1 TS7006 "tsc requires types" $lint '^tsc'
echo 'int  spaced ;' >>core/old/kept.cpp
check_exit 1 'kept.cpp.*clang-format' "the formatter reads exempt files too" $lint clang-format

phase "The baseline"
commit() { git add -A && git -c user.name=test -c user.email=test@localhost commit -qm "$1"; }
rm -r core scripts/loose.t scripts/*.py
printf 'build\ncache\n' >.gitignore
cp scripts/postinst scripts/prerm && echo scripts/prerm >>scripts/lint/exempt.txt
git init -q && commit "with a mistake" && git rev-parse HEAD >scripts/lint/baseline
printf '#!/bin/sh\ntrue\n' >scripts/good.sh
check_exit 0 '^1 passed, 0 failed' "unchanged files are skipped" $lint shellcheck
check_exit 1 SC2086 "but not with --all" $lint --all shellcheck
echo '#' >>scripts/lint/perlcritic.ini
check_exit 1 SC2086 "nor after a change of the settings" $lint shellcheck
git checkout -q scripts/lint/perlcritic.ini
sed -i '$d' scripts/lint/exempt.txt
check_exit 1 '^FAIL  shellcheck scripts/prerm' "a file that loses its exemption is linted" $lint shellcheck
check_exit 1 '^1 passed, 1 failed' "and no other unchanged one" $lint shellcheck
git checkout -q scripts/lint/exempt.txt
echo true >>scripts/postinst
check_exit 2 uncommitted "a modified tree is not recorded" $lint --record
commit "with the mistake in a changed file"
check_exit 1 SC2086 "a changed file is linted" $lint --record
check "and a failure leaves the baseline" git diff --quiet
printf '%040d\n' 1 >scripts/lint/baseline
check_exit 1 SC2086 "an unknown baseline skips nothing" $lint shellcheck
rm scripts/postinst && commit "without a mistake"
check "a clean commit is recorded" $lint --record
check "as the baseline" test "$(<scripts/lint/baseline)" = "$(git rev-parse HEAD)"
summary
