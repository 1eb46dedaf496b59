#!/usr/bin/env bash
# All tests, from nothing: installs packages, builds every preset, and runs unit tests, property tests, sanitizers, fuzz targets, the
# simulator, and the real programs against real clients. Begins no step after one has failed, and shows the end of its log.
#
#   scripts/test.sh                 20 minutes on two cores; as much again for builds, which a compiler cache saves
#   scripts/test.sh --long          also all unit tests as users' programs are built, the slowest of them with sanitizers, the planted bugs
#                                   that take hundreds of seeds, Clang's simulator against GCC's, Linux's NFS client, longer restarts, also
#                                   under a virtual machine, all carriers of datagrams, a rolling upgrade from the last release, and the
#                                   quickstart and packages on fresh systems
#   scripts/test.sh --only PATTERN  only the steps whose names match the regular expression (and the set-up)
#   scripts/test.sh --list          the steps
#
# The last line is "N passed, M failed". Logs are in build/test-logs/.
set -uo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
cd "$here/.." || exit 1

only=. list=0 long=0
while (( $# )); do
  case $1 in
    --only) only=${2:?--only needs a pattern}; shift ;;
    --list) list=1 ;;
    --long) long=1 ;;
    *) sed -n '2,/^set /{/^#/s/^# \{0,1\}//p}' "$0"; [[ $1 == -h || $1 == --help ]] && exit 0; exit 64 ;;
  esac
  shift
done

jobs=${SD_JOBS:-$(nproc)}
logs=$PWD/build/test-logs
results=$logs/results  # a line for each step that has ended: passed, failed, its log
begin=$SECONDS

# Adds up what a step reports: ctest's totals, "N passed, M failed" lines, seeds, planted bugs; a step that reports neither counts as one.
count_results() {
  awk '
    match($0, /^[0-9]+% tests passed, [0-9]+ tests? failed out of [0-9]+/) { split($0, w, " "); bad += w[4]; good += w[9] - w[4]; seen = 1 }
    /^[0-9]+ passed, [0-9]+ failed$/ { good += $1; bad += $3; seen = 1 }
    /^\[  PASSED  \] [0-9]+ tests?\.$/ { good += $4; seen = 1 }
    /^[0-9]+ seeds in / { good += $1; seen = 1 }
    /^[0-9]+ failures of / { good -= $1; bad += $1 }
    /^[0-9]+ of [0-9]+ planted bugs caught/ { good += $1; bad += $3 - $1; seen = 1 }
    END { print seen ? good + 0 : 1, bad + 0 }' "$1"
}

has_failed() { awk '$2 > 0 { bad = 1 } END { exit !bad }' "$results"; }

# step NAME COMMAND...: of lanes that go through the same steps, the first to come takes it.
step() {
  local name=$1 start=$SECONDS log=$logs/${1// /-}.log good bad code=0 said; shift
  [[ $name =~ $only || $name == setup ]] || return 0
  if (( list )); then echo "$name"; return 0; fi
  if has_failed || ! (set -o noclobber; : >"$log") 2>/dev/null; then return 0; fi
  "$@" >"$log" 2>&1 </dev/null || code=$?
  read -r good bad < <(count_results "$log")
  if (( code == 77 )); then  # a script that says it cannot run on this machine
    good=0 bad=0 said="SKIPPED, nothing was tested: $(tail -n 1 "$log")"
  elif (( code == 0 && bad == 0 )); then
    said="$good passed"
  else
    (( bad > 0 )) || bad=1 good=$(( good > 0 ? good - 1 : 0 ))
    said="FAILED (exit code $code)"
  fi
  printf '%-34s %6d s   %s\n' "$name" $(( SECONDS - start )) "$said"
  echo "$good $bad $log" >>"$results"
}

# lane FUNCTION: runs its steps beside those of other lanes, until `wait`.
lane() { if (( list || jobs < 2 )); then "$1"; else "$1" & fi; }
# Lanes ignore the interrupt key, as all that a script runs in the background does.
end_tree() { local child; for child in $(pgrep -P "$1"); do end_tree "$child"; done; kill "$1" 2>/dev/null; }
trap 'echo "0 1 /dev/null" >>"$results"; for pid in $(jobs -p); do end_tree "$pid"; done; exit 130' INT TERM

finish() {
  local passed=0 failed=0 good bad log
  while read -r good bad log; do
    passed=$(( passed + good )) failed=$(( failed + bad ))
    (( bad > 0 )) || continue
    printf '\n---- the end of %s\n' "$log"
    grep -E -A 12 '^FAIL|^\[  FAILED|error:|Sanitizer|\*\*\*(Failed|Exception|Timeout)|invariant|: Failure$' "$log" | head -n 80
    echo ...
    tail -n 30 "$log"
  done <"$results"
  printf '%-34s %6d s\n\n' "in all" $(( SECONDS - begin ))
  echo "$passed passed, $failed failed"
  exit $(( failed > 0 ))
}

configure() { cmake --preset "$1"; }
build() { configure "$1" && cmake --build --preset "$1" -j "$jobs" "${@:2}"; }
run_ctest() { ctest --test-dir "build/$1" -j "$jobs" --output-on-failure --timeout 900 --no-tests=error "${@:2}"; }

# Address randomisation beyond 28 bits confuses the thread sanitizer of this compiler.
without_aslr() { setarch "$(uname -m)" -R "$@"; }
tsan_tests=(core_base_test runtime_{os,net,client,node}_test)
build_tsan() { configure tsan && without_aslr cmake --build --preset tsan -j "$jobs" --target sheep "${tsan_tests[@]}"; }
run_tsan() {
  local target
  for target in "${tsan_tests[@]}"; do without_aslr "build/tsan/bin/$target" || return 1; done
}

# Each target runs on its kept corpus first; what it finds new stays in the build directory.
fuzz_one() {
  local name=$1 found=build/debug/corpus/$1 kept=fuzz/corpus/$1 more=
  mkdir -p "$found"
  [[ -d $kept ]] || kept=
  # A run of a whole node takes long: there is no time for its inputs to grow from single bytes.
  [[ $name != node_messages ]] || more=-len_control=0
  # shellcheck disable=SC2086
  "build/debug/bin/fuzz_$name" $more -max_total_time="${SD_FUZZ_SECONDS:-$(( long ? 30 : 10 ))}" -timeout=20 -rss_limit_mb=2048 -print_final_stats=1 -verbosity=1 \
    -artifact_prefix="build/debug/crash-$name-" "$found" $kept >"$logs/fuzz-$name.log" 2>&1
}
fuzz_run() {
  local source name names=() pids=() i good=0 bad=0
  for source in fuzz/*.cpp; do source=${source##*/}; names+=("${source%.cpp}"); done
  for (( i = 0; i < ${#names[@]}; i += jobs )); do
    pids=()
    for name in "${names[@]:i:jobs}"; do fuzz_one "$name" & pids+=("$!:$name"); done
    for name in "${pids[@]}"; do
      if wait "${name%%:*}"; then
        good=$(( good + 1 ))
        echo "ok    ${name#*:}: $(grep -o 'stat::number_of_executed_units:.*' "$logs/fuzz-${name#*:}.log")"
      else
        bad=$(( bad + 1 ))
        echo "FAIL  ${name#*:}"
        tail -n 40 "$logs/fuzz-${name#*:}.log"
      fi
    done
  done
  echo "$good passed, $bad failed"
  (( bad == 0 ))
}
export ASAN_SYMBOLIZER_PATH=/usr/lib/llvm-19/bin/llvm-symbolizer

sim=build/sim/bin/sheepsim
# The same seeds must give the same traces whatever compiler options built the program.
same_traces() {
  local one two
  one=$(build/sim/bin/sheepsim --check-determinism --seeds "$1") || { echo "$one"; return 1; }
  two=$(build/debug/bin/sheepsim --check-determinism --seeds "$1") || { echo "$two"; return 1; }
  echo "$one"
  diff <(echo "$one") <(echo "$two")
}
# Clang's program must run every seed as GCC's does: what is left open by the language, such as the order in which arguments
# are evaluated, must decide nothing.
compilers_agree() {
  local hashes=$logs/gcc-hashes.txt
  build sim --target sheepsim && build sim-clang --target sheepsim &&
    $sim --seeds "$1" --jobs "$jobs" --write-hashes "$hashes" &&
    build/sim-clang/bin/sheepsim --seeds "$1" --jobs "$jobs" --compare-hashes "$hashes"
}
# Runs that failed once, made small: each must pass now.
regressions() {
  local file good=0 bad=0
  for file in sim/regressions/*.txt; do
    [[ -e $file ]] || continue
    if $sim --replay "$file"; then good=$(( good + 1 )); else bad=$(( bad + 1 )); echo "FAIL  $file"; fi
  done
  echo "$good passed, $bad failed"
  (( bad == 0 ))
}

# The first of the seeds that only this commit runs. A tree without .git derives it from its sources.
first_new_seed() {
  local hash
  if [[ ! -e .git ]] || ! hash=$(git rev-parse HEAD 2>/dev/null); then
    hash=$(find core sim apps/sheepsim -type f -print0 | LC_ALL=C sort -z | xargs -0 cat | sha256sum)
  fi
  echo $(( 1000000 + 0x${hash:0:10} ))
}

longer=()
(( ! long )) || longer=(--long)

# Real nodes and real clients, which mostly wait for each other. The longest come first.
real_programs() {
  step 'test-restarts' scripts/tests/cluster/test-restarts.sh "${longer[@]}"
  step 'test-chaos short' scripts/test-chaos.sh --short
  local name
  if (( long )); then step 'test-dpdk' scripts/tests/cluster/test-dpdk.sh; else step 'test-dpdk short' scripts/tests/cluster/test-dpdk.sh --only 'sealed memif'; fi
  for name in recovery ec vdi dog fencing vhost mirror backup backup-s3 protection md extent failover members http spread s3-features catalog nfs-routing nfs-space security flood upgrade full file-systems start config monitor page sheepfs internal-vdis ec-decode; do
    step "test-$name" scripts/tests/*/"test-$name.sh"
  done
  local store stores=(extent) on_extents=(ec full)
  (( ! long )) || stores+=(device) on_extents+=(io recovery md)
  for store in "${stores[@]}"; do
    for name in "${on_extents[@]}"; do step "test-$name, $store" env SD_STORE="$store" scripts/tests/*/"test-$name.sh"; done
  done
  step 'test-docs' scripts/tests/manual/test-docs.py
  for name in owners slow-node health usage reclaim trim reserve absence min-copies pools service-pools limits; do step "test-$name" scripts/tests/*/"test-$name.sh"; done
  for name in fixtures migrate interface certificates advice listeners dog-defaults old-release build cluster lint; do step "test-$name" scripts/tests/*/"test-$name.sh"; done
  step 'reference' scripts/reference.py --check
  for name in nfs package map proxmox; do step "test-$name" scripts/tests/*/"test-$name.sh" "${longer[@]}"; done
  if (( long )); then
    step 'test-mirror, guest' scripts/tests/protection/test-mirror.sh --long
    for name in vm libvirt release-upgrade quickstart; do step "test-$name" scripts/tests/*/"test-$name.sh"; done
  fi
  # Only that it runs: its figures mean nothing beside other tests.
  step 'bench' scripts/bench.sh --servers sheep1 --against build/release/bin --rows randread-1,seqwrite-8,fill-8,flushed1-32 \
    --rounds 1 --seconds 1 --size 32 --sheep-args --poll-us=0
}

# Sanitizers make these take minutes. Without --long they run only where the simulator is optimised.
slow='.*DailySnapshots|Scale\.|ColdStart\.|Evil\.|Datagrams\.|World\.(EveryRegression|TheFirstSeeds)|AlteredDisk\.Outlives'
slow+='|DataPlaneChaos\.PlantedBugsAreFound|PlantedBugs\.(ShowInSnapshots|MetadataThatRot|AnObjectThatNoIndex|AFirstWriteThat)'
slow+='|Owners\.(AVdiFollowsItsOnlyClient|AfterARollingRestart)|AddedNode\.|Pools\.ANodeIsSlow|FairShares\.|Limits\.'
slow="^sim/($slow)|^core_store/(StoreCrash\.PlantedBugs|ExtentCounts\.)|^core_raft/Raft(Chaos|BugDeathTest)\."
# These have sockets, threads and clocks.
timed='^(runtime|secure)'

# What no clock matters to. It takes the processor time that the others leave.
builds_and_seeds() {
  (( BASHPID == $$ )) || chrt --idle --pid 0 "$BASHPID"
  local some=$(( long ? 2000 : 100 )) lasting=$(( long ? 3000 : 400 )) bugs=(--bugs --seeds 1..4000)
  (( long )) || bugs+=(--common)
  step 'build sim' build sim --target sheepsim servicesim core_gateway_test core_raft_test core_store_test sim_test
  step 'sim 2000 seeds, probes' $sim --probes --seeds 1..2000 --jobs "$jobs"
  step "sim $some seeds, datagrams" $sim --seeds 1..$some --jobs "$jobs" datagrams=1
  step "sim $some seeds, loops" $sim --seeds 1..$some --jobs "$jobs" disks=3 loops=3 disk_loss=1
  step "sim $some seeds, only copies lost" $sim --seeds 1..$some --jobs "$jobs" break_plan=1 disks=2 disk_loss=1
  step "sim $lasting seeds, persisting faults" $sim --seeds 1..$lasting --jobs "$jobs" persists=1
  step "sim $some seeds, shared data" $sim --seeds 1..$some --jobs "$jobs" faults=tight,kill snapshots=1 chains=1 trims=1 moves=1
  step "sim $lasting seeds, vhost-user" $sim --seeds 1..$lasting --jobs "$jobs" holders=0 upgrade=0 vhost=1
  step "sim $((2 * some)) seeds, pools" $sim --seeds 1..$((2 * some)) --jobs "$jobs" pools=1 rack_loss=1 relabel=1
  step "sim $some seeds, upgrades" $sim --seeds 1..$some --jobs "$jobs" upgrade=1
  step "sim $some seeds, a node that lies" $sim --seeds 1..$some --jobs "$jobs" faults=evil
  local first new_seeds
  first=$(first_new_seed)
  new_seeds=$first..$(( first + 299 ))
  step "sim new seeds $new_seeds" $sim --seeds "$new_seeds" --jobs "$jobs"
  step 'sim regressions' regressions
  step 'sim determinism' $sim --check-determinism --seeds 1..20
  step 'sim planted bugs' $sim "${bugs[@]}" --jobs "$jobs"
  local mirrored=$(( long ? 2000 : 300 ))
  step "sim $mirrored seeds, two clusters" $sim --protection --probes --seeds 1..$mirrored --jobs "$jobs"
  step 'sim two clusters, determinism' $sim --protection --check-determinism --seeds 1..5
  step 'sim two clusters, planted bugs' $sim --protection --bugs --seeds 1..500 --jobs "$jobs"
  local service runs=$(( long ? 5000 : 1000 ))
  for service in s3 nfs; do
    step "sim $service $runs seeds" build/sim/bin/servicesim $service --seeds 1..$runs --jobs "$jobs"
    step "sim $service determinism" build/sim/bin/servicesim $service --check-determinism --seeds 1..10
    step "sim $service planted bugs" build/sim/bin/servicesim $service --bugs --seeds 1..1000 --jobs "$jobs"
  done
  # The regressions have run above.
  step 'slow unit tests' run_ctest sim -R "$slow" -E 'World\.EveryRegression'
  step 'planted bugs of one machine' build/sim/bin/core_gateway_test --gtest_filter='*PlantedBugs*'
  (( ! long )) || step 'sim compilers agree' compilers_agree 1..400
  step 'build debug' build debug --target tests fuzzers sheepsim sheep dog sheepfs
  step 'sim debug' build/debug/bin/sheepsim --seeds 1..10 --jobs "$jobs"
  for service in s3 nfs; do step "sim $service debug" build/debug/bin/servicesim $service --seeds 1..4 --jobs "$jobs"; done
  step 'sim two clusters debug' build/debug/bin/sheepsim --protection --seeds 1..4 --jobs "$jobs"
  step 'sim same traces' same_traces 1..5
  local not_now=$timed
  (( long )) || not_now+="|$slow"
  step 'unit tests debug' run_ctest debug -E "$not_now"
  step 'build tsan' build_tsan
  step 'lint' scripts/lint/lint.py --jobs "$jobs"
}

(( list )) || { rm -rf "$logs" && mkdir -p "$logs" && : >"$results"; } || exit 1
step setup scripts/setup.sh

# Unit tests run with sanitizers, further down; here only those that need files, sockets and the optimiser as users have them.
if (( long )); then
  step 'build release' build release --target all
  step 'unit tests release' run_ctest release
else
  step 'build release' build release --target programs runtime_{os,net,client,node}_test
  step 'unit tests release' run_ctest release -R '^runtime_(os|net|client|node)/'
fi

# It watches which of two requests is answered first, and so wants the machine for itself.
step 'test-io' scripts/test-io.sh
lane real_programs
(( list )) || lane real_programs
lane builds_and_seeds
wait

step 'unit tests debug, runtime' run_ctest debug -R "$timed"
last_steps() {
  step 'fuzz run' fuzz_run
  step 'tsan' run_tsan
  local name
  for name in debug tsan; do step "test-services $name" scripts/sanitized.sh $name scripts/test-services.sh; done
  (( long )) || return 0
  for name in http spread nfs sheepfs dog backup backup-s3 mirror; do step "test-$name debug" scripts/sanitized.sh debug scripts/tests/*/"test-$name.sh"; done
  for name in http spread nfs; do step "test-$name tsan" scripts/sanitized.sh tsan scripts/tests/*/"test-$name.sh"; done
}
lane last_steps
(( list )) || lane last_steps
wait
(( list )) || finish
