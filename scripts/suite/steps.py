"""Every step of scripts/test.sh. table.txt decides in which tier and order they run."""
from collections.abc import Iterable, Iterator

import fuzzers
import real_programs
import simulations
import unit_tests
from runner import Load, Step

CALIBRATION = "calibration"
# A fixed piece of work like a build's, by which the budgets are scaled to this machine.
CALIBRATION_COMMAND = ("printf '#include <regex>\\nbool f(const char* s) { return std::regex_match(s, "
                       "std::regex(s)); }' | g++ -std=c++23 -O2 -x c++ -c - -o /dev/null")


def build(preset: str, targets: str, part: str = "") -> Step:
    # The tests make packages of the release build.
    configure = "scripts/toolchain/configure-for-debian.sh" if preset == "release" else f"cmake --preset {preset}"
    # TSan's programs, which the build runs to list their tests, fail with much address randomisation.
    command = f"{configure} && setarch -R ninja -C build/{preset} -k 0 -j $SD_JOBS {targets}"
    return Step(f"build {preset}{part}", command, Load.ALL_CPUS, (f"build {preset}",) if part else ())


def test_programs(names: Iterable[str]) -> str:
    return " ".join(f"{name}_test" for name in names)


def builds() -> Iterator[Step]:
    yield build("sim", "sheep dog shepherd sheepfs storedump ecstrip sheepsim servicesim")
    yield build("sim", test_programs(unit_tests.QUICK_PROGRAMS), ", tests")
    yield build("sim", "programs documents tests", ", the rest")
    yield build("debug", f"sheep sheepsim fuzzers {test_programs(unit_tests.SANITIZED_IN_CI)}")
    yield build("debug", "dog sheepfs tests", ", the rest")
    yield build("release", "programs documents")
    yield build("release", "all", ", tests")
    yield build("sim-clang", "sheepsim")
    yield build("search", "sheepsim")
    yield build("tsan", f"sheep {test_programs(unit_tests.TSAN_PROGRAMS)}")
    yield Step("build arm64", "scripts/toolchain/build-arm64.sh", Load.ALL_CPUS)


def checks_of_the_source() -> Iterator[Step]:
    for name, option in (("lint", ""), ("lint, all files", "--all")):
        yield Step(name, f"scripts/lint/lint.py --jobs $SD_JOBS --build build/sim {option}", Load.ALL_CPUS,
                   ("build sim, the rest",))
    for name in fuzzers.names():
        for suffix, factor in (("", 1), (", longer", 30)):
            yield Step(f"fuzz run {name}{suffix}", fuzzers.fixed_run(name, factor), Load.ONE_CPU, ("build debug",))


def all_steps() -> list[Step]:
    return [Step(CALIBRATION, CALIBRATION_COMMAND, Load.ONE_CPU), *builds(), *checks_of_the_source(),
            *unit_tests.all_steps(), *simulations.all_steps(), *real_programs.all_steps()]
