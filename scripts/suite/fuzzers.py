"""The libFuzzer targets in fuzz/, and how to run them."""
import shlex
from pathlib import Path

# Inputs for each target in CI; a few seconds' worth.
DEFAULT_RUNS = 2000
RUNS = {"access_names": 40_000, "backup_files": 2000, "client_frame": 1000, "cluster_state": 3000, "datagram": 4000,
        "ec": 50_000, "extent_store": 60, "http_bodies": 30_000, "http_documents": 150, "http_texts": 10_000,
        "legacy_files": 30_000, "nbd_client": 10_000, "nbd_session": 8000, "nfs_messages": 10_000,
        "node_messages": 30, "peer_frame": 10_000, "raft_files": 2000, "raft_message": 100_000, "store_files": 200}


def names() -> list[str]:
    return sorted(path.stem for path in Path("fuzz").glob("*.cpp"))


def program(name: str) -> str:
    return f"build/debug/bin/fuzz_{name}"


def command(name: str, options: str, corpus: Path, crashes: Path) -> str:
    """Starts from the inputs in fuzz/corpus/ and in `corpus`, to which it adds new ones."""
    kept = Path("fuzz/corpus", name)
    if name == "node_messages":  # too slow to grow its inputs from single bytes
        options += " -len_control=0"
    # The timeout counts wall-clock time, and the fuzzer may have to wait for a CPU.
    return (f"mkdir -p {shlex.quote(str(corpus))} && setarch -R {program(name)} {options} -timeout=300 -reload=0 "
            "-rss_limit_mb=2048 -print_final_stats=1 -print_funcs=0 "
            f"-artifact_prefix={shlex.quote(str(crashes))}/{name}- {shlex.quote(str(corpus))} "
            f"{kept if kept.exists() else ''}")


def fixed_run(name: str, factor: int) -> str:
    logs = Path("build/test-logs")
    corpus = logs / "corpus" / f"{name}-{factor}"
    options = f"-seed=1 -runs={factor * RUNS.get(name, DEFAULT_RUNS)}"
    return f"rm -rf {corpus} && {command(name, options, corpus, logs)}"
