"""Writes the fixtures of a release with its programs. See make-fixtures.sh."""
import argparse
import copy
import hashlib
import shutil
import struct
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from typing import BinaryIO

import fixture_features
import fixture_level5
from clients import ACCESS_KEY, SECRET_KEY
from fixture_model import Model
from nodes import Checks, Failure, Programs, wait_until

KB, MB = 1 << 10, 1 << 20
OBJECT = 4 * MB
JOURNAL_BYTES = 32 * MB
LOG_COMPACTION_ENTRIES = 1000  # NodeLimits::snapshot_threshold


def format_cluster(m: Model) -> None:
    m.start()
    m.programs.dog(f"cluster format -c {min(len(m.nodes), 3)}")
    m.programs.wait_healthy()
    m.stored["level"] = m.programs.dog("upgrade status")["level"]
    m.programs.dog("cluster grace 2h")
    m.expect("cluster grace", {"grace_s": 7200})
    m.programs.dog("node recovery set-throttle --busy 48M")
    m.expect("node recovery get-throttle", {"rate_busy": 48 * MB})


def add_snapshots(m: Model, name: str, options: str, large: int) -> None:
    """A VDI with two snapshots and a clone. Writes cross objects, cover parts of blocks, and zero shared data."""
    m.create(name, 2 * OBJECT + 512, options)
    m.write(name, (f"{name} first", 0, large), (f"{name} border", OBJECT - 4 * KB, 8 * KB),
            (f"{name} end", 2 * OBJECT, 512))
    m.snapshot(name, "one")
    m.write(name, (f"{name} partial", 1536, 1024), ("", 8 * KB, 4 * KB))
    m.snapshot(name, "two")
    m.derive(f"vdi clone {name}@one {name}-clone", f"{name}@one", f"{name}-clone")
    m.write(name, (f"{name} last", OBJECT, 512))
    m.write(f"{name}-clone", (f"{name} clone", 4 * KB, 4 * KB))


def add_single_copies(m: Model) -> list[int]:
    """Grows a VDI with one copy until each drive has a part, so no replica can hide a misread. Returns the offsets."""
    m.create("single", OBJECT, "-c 1")
    prefix = f"00{m.programs.dog('vdi info single')['vid']:06x}"
    drives = list(m.programs.work.glob("*/obj"))
    offsets: list[int] = []
    while not all(any(drive.rglob(f"{prefix}*")) for drive in drives):
        offsets.append(len(offsets) * OBJECT)
        m.resize("single", len(offsets) * OBJECT)
        m.write("single", ("single", offsets[-1], 8 * KB))
        name = f"{prefix}{len(offsets) - 1:08x}"
        wait_until(f"the file {name}", lambda: any(m.programs.work.glob(f"*/obj/**/{name}")))
    return offsets


def add_history(m: Model) -> None:
    """VDIs that were renamed, rolled back, resized, converted and deleted."""
    m.create("first name", MB)
    m.write("first name", ("kept", 0, 16 * KB))
    m.programs.dog("vdi rename 'first name' changed")
    m.vdis["changed"] = m.vdis.pop("first name")
    m.snapshot("changed", "good")
    m.write("changed", ("rolled back", 0, 8 * KB))
    m.derive("vdi rollback changed -s good -f", "changed@good", "changed")
    m.resize("changed", 5 * MB)
    m.write("changed", ("grown", OBJECT + 4 * KB, 4 * KB))
    m.create("converted", MB, "-c 2")
    m.write("converted", ("converted", 0, 96 * KB))
    m.programs.dog("vdi alter-copy converted --copy-policy 2:1 --wait")
    m.expect("vdi info converted", {"policy": "2:1"})
    m.create("deleted", MB)
    m.write("deleted", ("deleted", 0, 4 * KB))
    for name in ("deleted", "coded@two"):
        m.programs.dog(f"vdi delete {name} --yes")
        del m.vdis[name]


def add_metadata(m: Model) -> None:
    m.create("locked ä", MB)
    m.write("locked ä", ("locked", 0, 4 * KB))
    for command in ("setattr 'locked ä' owner 'Ann B.'", "acl 'locked ä' allow vm1", "acl 'locked ä' allow vm2 --ro",
                    "lock take 'locked ä'"):
        m.programs.dog(f"vdi {command}")
    m.stored["locked"] = ["locked ä"]
    m.expect("vdi getattr 'locked ä'", {"owner": "Ann B."})
    m.expect("vdi acl 'locked ä' list", m.programs.dog("vdi acl 'locked ä' list"))


def add_user(m: Model) -> None:
    m.programs.dog(f"http user add ann --name Ann --email ann@example.org --access-key {ACCESS_KEY} "
                   f"--secret-key {SECRET_KEY}")
    m.programs.dog("http user limit ann --buckets 7")
    m.expect("http user list", [{"id": "ann", "name": "Ann", "email": "ann@example.org"}])
    m.s3.create_bucket(Bucket="photos")
    m.put("photos/small ä+.txt", 1000, ContentType="text/plain", CacheControl="no-cache", Metadata={"colour": "blue"})
    m.put("photos/2024/beyond-the-catalog", 70 * KB)


def add_large_objects(m: Model) -> None:
    m.programs.dog("bucket create coded --owner ann --copy-policy 2:1")
    m.programs.dog("bucket quota coded --objects 50")
    m.expect("bucket info coded", {"owner": "ann"})
    m.put("coded/striped", 300 * KB)
    m.put("photos/empty", 0)
    m.upload_parts("photos/multipart", [5 * MB, 1000])
    m.complete_upload("photos/multipart")
    m.upload_parts("photos/unfinished", [100 * KB])


def add_file_system(m: Model, large: int) -> None:
    m.programs.dog("fs create home --root trust --quota 64M")
    m.expect("fs list", [{"name": "home"}])
    home = m.mount("home")
    home.client.mkdir(*home.entry("/docs"))
    m.write_file("home", "/docs/small ä", ("small file", 0, 100))
    m.write_file("home", "/sparse", ("large file", 0, large), ("after a hole", 5 * MB + 1, 3000))
    home.client.link(home.handle("/sparse"), *home.entry("/docs/link"))
    file = {"type": 1, "mode": 0o644, "links": 1, "uid": 0, "gid": 0}
    m.trees["home"] = {"/docs": home.walk()["/docs"], "/docs/small ä": file, "/sparse": file | {"links": 2},
                       "/docs/link": file | {"links": 2}}


def add_backups(m: Model) -> None:
    m.programs.dog("vdi backup copies@one full.backup")
    m.programs.dog("vdi backup copies@two incremental.backup --since one")
    m.programs.dog("cluster snapshot save archive changed converted -s first")
    for command, sources in {
            "vdi restore full.backup restored": {"restored": "copies@one", "restored@one": "copies@one"},
            "vdi restore incremental.backup restored": {"restored": "copies@two", "restored@two": "copies@two"},
            "cluster snapshot load archive --prefix loaded-": {
                f"loaded-{name}": name for name in ("changed", "changed@good", "converted")}}.items():
        m.backups.append({"command": command,
                          "vdis": {name: copy.deepcopy(m.vdis[source]) for name, source in sources.items()}})


def extent_region(image: Path) -> bytes:
    """A digest of all that follows the journal. docs/design/extent-drive.md has the layout."""
    with image.open("rb") as file:
        file.seek(6 * MB + struct.unpack("<24xQ", file.read(32))[0])
        return hashlib.file_digest(file, "sha1").digest()


def object_files(work: Path) -> dict[Path, bytes]:
    return ({path: path.read_bytes() for path in work.glob("*/obj/**/*") if path.is_file()}
            | {path: extent_region(path) for path in work.glob("node*/extents")})


def has_pending_strip(journal: Path, oid: int) -> bool:
    """Whether the object's last record is an uncommitted write. core/store/journal.cpp has the layout."""
    data, pending = journal.read_bytes(), False
    for batch in range(0, len(data), 4 * KB):
        if data.startswith(b"DSBATCH1", batch):
            for number in range(struct.unpack_from("<I", data, batch + 20)[0]):
                flags, record_oid = struct.unpack_from("<xB14xQ", data, batch + 80 + 72 * number)
                if record_oid == oid:
                    pending = bool(flags & 2)
    return pending


def first_journal(m: Model) -> BinaryIO:
    """The first node's file, opened at the start of its journal."""
    image = m.programs.work / "node0/extents"
    file = (image if image.exists() else m.programs.work / "node0/journal/journal").open("r+b")
    file.seek(6 * MB if image.exists() else 0)
    return file


def clear_free_journal(m: Model, empty: bytes) -> None:
    """An encrypted journal's free space is 32 MB of ciphertext. Replaces it with holes, which a node reads as zeros."""
    with first_journal(m) as file:
        start, journal = file.tell(), file.read(JOURNAL_BYTES)
        for block in range(16 * KB, len(journal), 4 * KB):
            if journal[block:block + 4 * KB] == empty[block:block + 4 * KB]:
                file.seek(start + block)
                file.write(bytes(4 * KB))


def crash(m: Model, extents: dict[str, list[tuple[int, int]]], also: Callable[[], bool] = lambda: True) -> bytes:
    """Overwrites the extents, flushes, and kills the nodes. Repeats that until no object file has the new data.

    Returns the first node's journal as it was before these writes, with nothing in it to replay.
    """
    for attempt in range(10):
        clients = {name: m.connect(name) for name in extents}
        wait_until("empty journals",
                   lambda: all(m.programs.dog("node info", node)["journal_used"] == 0 for node in range(len(m.nodes))))
        before = object_files(m.programs.work)
        with first_journal(m) as file:
            journal = file.read(JOURNAL_BYTES)
        for name, client in clients.items():
            m.write_unflushed(client, name, *((f"journal only {attempt}", *extent) for extent in extents[name]))
            client.flush()
        m.programs.kill_all()
        if object_files(m.programs.work) == before and also():
            return journal
        m.open()
    raise Failure("the nodes always applied their journals before they were killed; use an idle machine")


def compact_log(m: Model) -> None:
    for count in range(LOG_COMPACTION_ENTRIES):
        m.programs.dog(f"vdi setattr copies count {count}")
    m.expect("vdi getattr copies", {"count": str(count)})


def make_plain(m: Model) -> None:
    """Three nodes with five drives and both store layouts. The cluster log has every command."""
    format_cluster(m)
    add_snapshots(m, "copies", "", 256 * KB)
    add_snapshots(m, "coded", "--copy-policy 2:1", 256 * KB)
    spread = add_single_copies(m)
    add_history(m)
    add_metadata(m)
    add_user(m)
    add_large_objects(m)
    add_file_system(m, 200 * KB)
    add_backups(m)
    m.write("coded", ("coded own", 0, 64 * KB))  # no longer shared with a snapshot
    oid = int(m.programs.dog("vdi object coded -i 0")["oid"], 16)
    crash(m, {"single": [(offset, 4 * KB) for offset in spread], "copies": [(OBJECT, 4 * KB)], "coded": [(0, 64 * KB)]},
          lambda: any(has_pending_strip(journal, oid) for journal in m.programs.work.glob("**/journal*/journal")))


def add_overwrites(m: Model) -> None:
    """In an extent store, large overwrites bypass the journal."""
    m.create("overwritten", OBJECT)
    m.write("overwritten", ("first", 0, 128 * KB))
    m.write("overwritten", ("second", 64 * KB, 128 * KB), ("", 16 * KB, 32 * KB))


def make_encrypted(m: Model) -> None:
    """One encrypted node, with little data and no catalogs, because ciphertext does not compress."""
    m.has_services = m.stored["services"] = False
    m.programs.dog("security disk-key test-only.key")
    format_cluster(m)
    add_snapshots(m, "copies", "", 16 * KB)
    add_metadata(m)
    clear_free_journal(m, crash(m, {"copies": [(OBJECT, 4 * KB)]}))


def make_extent(m: Model) -> None:
    """One node with an extent store that has grown, so no replica can hide a misread. The cluster log is compacted."""
    format_cluster(m)
    add_snapshots(m, "copies", "", 16 * KB)
    add_metadata(m)
    add_user(m)
    add_file_system(m, 10 * KB)
    fixture_level5.add_registrations(m)
    fixture_level5.add_archive_chain(m)
    fixture_level5.grow_store(m, 768 * MB)
    add_overwrites(m)
    compact_log(m)
    crash(m, {"copies": [(OBJECT, 4 * KB)], "overwritten": [(512, 1024)]})


def make_pools(m: Model, compacted: bool) -> None:
    """Five nodes with all stores in two pools, and a second cluster. The log has every command, or a state snapshot."""
    format_cluster(m)
    fixture_features.add_pools(m)
    add_snapshots(m, "copies", "", 256 * KB)
    add_snapshots(m, "coded", "--copy-policy 2:1", 256 * KB)
    add_history(m)
    add_metadata(m)
    add_user(m)
    add_file_system(m, 10 * KB)
    add_backups(m)
    fixture_features.add_catalogs(m)
    fixture_features.add_holders(m)
    fixture_features.add_group_and_schedule(m)
    fixture_features.add_trash(m)
    fixture_features.add_mirror(m)
    fixture_level5.add_registrations(m)
    fixture_level5.add_settings(m)
    fixture_level5.add_cancelled_move(m)
    fixture_level5.add_marks(m)
    if compacted:
        compact_log(m)
    m.write("coded", ("coded own", 0, 64 * KB))
    crash(m, {"copies": [(OBJECT, 4 * KB)], "coded": [(0, 8 * KB)], "limited": [(OBJECT, 4 * KB)]})


EXTENT = "--store extent --store-size 512M"
POOL_NODES = [f"{store} --name n{node} --class {'hdd' if node < 3 else 'ssd'} --location rack=r{node}"
              for node, store in enumerate(["--store plain", EXTENT, EXTENT, "--store tree", EXTENT])]
FIXTURES: dict[str, tuple[Callable[[Model], None], list[str]]] = {
    "pools": (lambda m: make_pools(m, compacted=False), POOL_NODES),
    "pools-compacted": (lambda m: make_pools(m, compacted=True), POOL_NODES),
    "extent": (make_extent, [EXTENT]),
    "extent-encrypted": (make_encrypted, [EXTENT + " --disk-key {work}/test-only.key"]),
    "plain": (make_plain, ["--store plain", "--store tree --disk {work}/drive1 --loops 3",
                           "--store plain --disk {work}/drive2 --journal {work}/journal2"]),
    "encrypted": (make_encrypted, ["--disk-key {work}/test-only.key"])}


def pack(work: Path, archive: Path) -> None:
    for journal in [*work.glob("**/journal*/journal"), *work.glob("*/extents")]:  # mostly zeros
        subprocess.run(["fallocate", "--dig-holes", journal], check=True)
    subprocess.run(["tar", "--create", "--sparse", "--sort=name", "--owner=0", "--group=0", "--numeric-owner",
                    "--exclude=./node?.log", "--warning=no-file-ignored", "--xz", "--file", archive, "-C", work, "."],
                   check=True)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    for name in ("binaries", "output", "work"):
        parser.add_argument(name, type=Path)
    arguments = parser.parse_args()
    arguments.output.mkdir(parents=True, exist_ok=True)
    checks = Checks()
    for name, (make, nodes) in FIXTURES.items():
        archive = arguments.work / f"{name}.tar.xz"
        if checks.failed or (arguments.output / archive.name).exists():
            continue
        with Programs(arguments.binaries, arguments.work / name) as programs, checks.check(f"{name} is written"):
            model = Model(programs, {"nodes": nodes})
            make(model)
            model.save()
            pack(programs.work, archive)
            model.open()
            model.verify(checks, f"{name}, read by its own release")
        if not checks.failed:
            shutil.copy(archive, arguments.output)
    return checks.summary()


if __name__ == "__main__":
    sys.exit(main())
