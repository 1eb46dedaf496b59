"""The steps that run the GoogleTest programs."""
import shlex
from collections.abc import Iterator

from runner import Load, Step

QUICK_PROGRAMS = "core_base core_cluster core_store core_node core_host sim prop runtime_node".split()
PROGRAMS = QUICK_PROGRAMS + "sim_protection servicesim runtime_backup runtime_catalog".split()
SANITIZED_IN_CI = ("runtime_node",)  # the sanitized simulator and the fuzzers cover core/
SANITIZED_IN_ONE_PROCESS = [name for name in PROGRAMS if name.startswith("core_") or name in SANITIZED_IN_CI]
TSAN_PROGRAMS = ("core_base", "runtime_node")


def starting_with(names: list[str]) -> str:
    """A pattern for ctest that matches the tests whose suite and name begin with one of these."""
    return "/(" + "|".join(name.replace(".", r"\.") for name in names) + ")"


def gtest_without(names: list[str]) -> str:
    """An option for a test program that leaves the same tests out."""
    return shlex.quote("--gtest_filter=-" + ":".join(f"{name}*:*/{name}*" for name in names))


# These take seconds each, so they are not part of their program's step.
SLOW = """
    AddedNode. ClusterLogSeeds. ColdStart. DailySnapshots. Datagrams. Evil.OneLiar FairShares.
    IoPathSeeds. Flush.DoesNotSucceed LostBlock.Stays LostIndex.IsRebuiltOver PlantedBugs. Pools.ANodeIsSlow
    Ranges.Garbage Scale. TrimmedObject.LeavesNoEntry Words.SwitchEvery LossCost.
    AnyStoreCrash. ExtentAgeing. ExtentCounts. ExtentGrowth. StoreCrash. Conversion.KeepsWhat RaftChaos.
    RaftBugDeathTest. LostDrive.ThatFailsDuring Reserve.ReadsNeedNo RestoredImage.OfARunning Aims.MakeAFault
    DamagedJournal.UndoesNoFlushedWriteWhile RebuiltDirectory. Datagram.StreamsArrive RecentWrites.NothingIs
    SimBugs.EachHas StoreFull.RemovalsPass Retry.IsAwaitedBy Reserve.GuestsUse Reserve.OverwritesOutlast
    Reserve.AFormerReplica DamagedJournal.IsRemembered Ranges.TheLeaderEstimates Promises.ANewLeaderWaits
    ExtentRoomyStore.AVdiThatSmall LateWrites.OfBeforeThe OwnBlocks.AreForgottenWith MirrorRoles.ASecondaryIsAlways
    TrashCan.RandomCommands Weights.FillUnequal CancelledConversion.KeepsWritesAcross LeadershipChaos.NobodyIsTaken
    ReconnectingClient.EveryRequestSees StoreLoops.AreAsOne
    ArchiveChains. ArchiveHistory. BackupChain. BucketArchive.ALostReply DamagedBucket. PatchChains. Patches.Mix
    Catalog.Loses CatalogCost. CatalogPower. Rescue.AKilled Vfs.ASecond""".split()
# Of those, these take ten seconds or more. None of them plants a bug.
SLOWEST = """
    ColdStart.OfAnyMajority FairShares.BesideSmallWrites Scale.AnIdleVdi Scale.FiftyNodes Scale.TwoHundred
    LossCost.OfAHundred RaftChaos.three_voters_and CatalogPower.MayFailWhile Rescue.AKilled
    Vfs.ASecond ExtentCounts.MemoryAndStartUp FairShares.BesideLargeWrites Evil.OneLiar StoreCrash.ANearlyFull
    ExtentCounts.SmallWritesOver100GB ExtentGrowth.ACrashAtAnyStep RaftChaos.five CatalogPower.MayFailAtEverySyncOfThree
    """.split()
# Sanitizers make these take many seconds.
SLOW_SANITIZED = """
    Format. Layering. Messages. SimBugs. Tidiness. LinksChaos.
    CrowdedServiceTest. TrashCan.Random LeadershipChaos. ExtentRoomyStore. StoreFull.
    Node.StopsWhenever Node.KeepsNoConnection ReconnectingClient.Every MirrorRoles.ASecondary CatalogSpace. Salvage.
    Datagram.SessionsThat Raft.proposals_are RaftMessage.rubbish ServiceTest.BytesMay Weights. WritableSpace.
    FullDisk. LatencyWatch. VolumeSweep.OfAnIdle VolumeSweep.PassesOver WorkingSet. AnyStore.WholeObjects
    ExtentSpace.Overwrites FileStore.RandomRot FreshWrites. ListedVersions. StoreLoops.""".split()


def ctest(preset: str, include: str, exclude: str = "^$", jobs: str = "1") -> str:
    return (f"RC_PARAMS=seed=1 ctest --test-dir build/{preset} -j {jobs} --output-on-failure --timeout 3000 "
            f"--no-tests=error -R {shlex.quote(include)} -E {shlex.quote(exclude)}")


def load_of(program: str) -> Load:
    return Load.BUSY_NODES if program.startswith("runtime_") else Load.ONE_CPU  # they have sockets, threads and clocks


def prefix(*programs: str) -> str:
    return f"^({'|'.join(programs)})/"


def all_steps() -> Iterator[Step]:
    quick, built = ("build sim, tests",), ("build sim, the rest",)
    slow, slowest = starting_with(SLOW), starting_with(SLOWEST)
    for name in PROGRAMS:
        yield Step(f"unit tests {name}", ctest("sim", prefix(name), slow), load_of(name),
                   quick if name in QUICK_PROGRAMS else built)
    yield Step("unit tests are listed", f"ctest --test-dir build/sim -N -E {shlex.quote(prefix(*PROGRAMS))} | "
               "tee /dev/stderr | grep -x 'Total Tests: 0'", Load.ONE_CPU, built)
    yield Step("unit tests, slow", ctest("sim", slow, slowest, jobs="$SD_JOBS"), Load.ALL_CPUS, built)
    yield Step("unit tests, slowest", ctest("sim", slowest, jobs="$SD_JOBS"), Load.ALL_CPUS, built)
    yield Step("sim, hundreds of failures", "build/sim/bin/sim_test --gtest_also_run_disabled_tests "
               "--gtest_filter='*FiftyNodesOutlast*'", Load.ONE_CPU, built)

    # One process for each program: with sanitizers, starting one takes longer than most tests.
    for name in SANITIZED_IN_ONE_PROCESS:
        yield Step(f"unit tests debug, {name}", f"build/debug/bin/{name}_test {gtest_without(SLOW + SLOW_SANITIZED)}",
                   load_of(name), ("build debug" if name in SANITIZED_IN_CI else "build debug, the rest",))
    others = prefix(*(name for name in PROGRAMS if name not in SANITIZED_IN_ONE_PROCESS))
    rest = f"{others}|{starting_with(SLOW + SLOW_SANITIZED)}"
    yield Step("unit tests debug, the rest", ctest("debug", rest, jobs="$SD_JOBS"), Load.ALL_CPUS,
               ("build debug, the rest",))
    yield Step("unit tests release", ctest("release", ".", jobs="$SD_JOBS"), Load.ALONE, ("build release, tests",))
    for name in TSAN_PROGRAMS:
        yield Step(f"tsan {name}_test", f"setarch -R build/tsan/bin/{name}_test", Load.BUSY_NODES, ("build tsan",))
