#!/usr/bin/env python3
"""Property test of backup chains, against real nodes.

A VDI gets random writes, trims, resizes, snapshots, rollbacks, deletions of snapshots and a change of redundancy, and
so does a model in memory. After each snapshot, every way to copy only the changes must reproduce the model:
`backup --since` with `restore`, the NBD context sheepdog:changed-since, and `cluster snapshot`.
`snapshot --reduce-identical` must skip exactly the snapshots that would be identical.

test-backup-model.py DOG ADDRESS PORT NBD_PORT DIRECTORY SEED ROUNDS [--convert]

The seed decides all operations. With --convert the redundancy changes once, which takes over ten seconds.
"""

import json
import os
import random
import subprocess
import sys

import nbd

DOG, ADDRESS, PORT, NBD_PORT, DIRECTORY, SEED, ROUNDS = sys.argv[1:8]
MB, SECTOR, OBJECT = 1 << 20, 512, 4 << 20
MAX_SIZE = 3 * OBJECT
NAME = f"model{SEED}"
COPY = f"{NAME}-copy"
ARCHIVE = f"{DIRECTORY}/{NAME}.archive"
rng = random.Random(int(SEED))
history = []


def fail(why):
    sys.exit("\n".join(history[-25:] + [f"seed {SEED}: {why}"]))


def dog(*words):
    if words[1] != "read":
        history.append("dog " + " ".join(map(str, words)))
    done = subprocess.run([DOG, "-a", ADDRESS, "-p", PORT, *map(str, words)], capture_output=True, check=False)
    if done.returncode != 0:
        fail(f"exit code {done.returncode}: {done.stderr.decode()}")
    return done.stdout


def connect(export, context=None):
    handle = nbd.NBD()
    if context:
        handle.add_meta_context(context)
    handle.connect_uri(f"nbd://{ADDRESS}:{NBD_PORT}/{export}")
    return handle


def expect(what, got, wanted):
    if got != wanted:
        first = next((i for i, (a, b) in enumerate(zip(got, wanted)) if a != b), "the end")
        fail(f"{what} differs from the model at {first}; sizes {len(got)} and {len(wanted)}")


def resized(data, size):
    return data[:size] + bytes(max(0, size - len(data)))


def position(limit):
    """Mostly inside an object, sometimes at its border, sometimes inside a block."""
    grain = rng.choice([MB, MB, OBJECT, SECTOR])
    return rng.randrange(limit // grain + 1) * grain


class Chain:
    def __init__(self):
        self.data = bytearray(MAX_SIZE)
        self.snapshots = {}  # by tag, oldest first; the copy has each of them too
        self.parent = None  # the snapshot that the VDI continues
        self.restored = None  # the snapshot that the copy continues
        self.saves = {}
        dog("vdi", "create", NAME, MAX_SIZE, "-c", 1)
        for offset in range(MB // 2, MAX_SIZE, MB):
            self.put(offset, rng.randbytes(4096))

    def put(self, offset, data):
        history.append(f"write {offset} {len(data)}")
        handle = connect(NAME)
        handle.pwrite(data, offset)
        handle.shutdown()
        self.data[offset:offset + len(data)] = data

    def some_range(self, longest):
        offset = position(len(self.data) - SECTOR)
        return offset, min(rng.choice([SECTOR, 4096, longest]), len(self.data) - offset)

    def write(self):
        offset, length = self.some_range(MB // 4)
        self.put(offset, rng.randbytes(length))

    def write_same_bytes(self):
        offset, length = self.some_range(MB // 4)
        self.put(offset, bytes(self.data[offset:offset + length]))

    def trim(self):
        offset, length = self.some_range(OBJECT)
        history.append(f"trim {offset} {length}")
        handle = connect(NAME)
        handle.trim(length, offset)
        handle.shutdown()
        self.data[offset:offset + length] = bytes(length)

    def resize(self):
        size = max(SECTOR, position(MAX_SIZE))
        dog("vdi", "resize", NAME, size, "--allow-shrink", "--force")
        self.data = resized(self.data, size)

    def roll_back(self):
        self.parent = rng.choice(list(self.snapshots))
        dog("vdi", "rollback", NAME, "-s", self.parent, "--force")
        self.data = bytearray(self.snapshots[self.parent])

    def delete_snapshot(self):
        if others := [tag for tag in self.snapshots if tag not in (self.parent, self.restored)]:
            tag = rng.choice(others)
            dog("vdi", "delete", f"{NAME}@{tag}")
            del self.snapshots[tag]

    def convert(self):
        """Changes every source and no byte, of the VDI and of its copy at the same time."""
        for name in (NAME, COPY):
            dog("vdi", "alter-copy", name, "-c", 2)
        self.write()
        self.check_changed_since(NAME, self.parent)
        for name in (NAME, COPY):
            dog("vdi", "alter-copy", name, "-c", 2, "--wait")
        self.parent = list(self.snapshots)[-1]

    def snapshot(self, tag):
        identical = self.data == self.snapshots.get(self.parent)
        if (b"Nothing has changed" in dog("vdi", "snapshot", NAME, "-s", tag, "--reduce-identical")) != identical:
            fail(f"--reduce-identical is wrong; identical to {self.parent}: {identical}")
        if identical:
            dog("vdi", "snapshot", NAME, "-s", tag)
        self.snapshots[tag] = bytes(self.data)
        self.parent = tag

    def check_changed_since(self, export, since):
        handle = connect(export, f"sheepdog:changed-since:{since}")
        copy = bytearray(resized(self.snapshots[since], len(self.data)))
        extents = []
        while (at := sum(extents[::2])) < len(copy):
            handle.block_status(len(copy) - at, at, lambda _context, _at, entries, _error: extents.extend(entries))
        handle.shutdown()
        at = 0
        for length, changed in zip(extents[::2], extents[1::2]):
            if changed:
                copy[at:at + length] = self.data[at:at + length]
            at += length
        expect(f"{since} with what changed-since reports of {export}", copy, self.data)

    def check_backup(self, tag, since):
        path = f"{DIRECTORY}/{NAME}.backup"
        saved = json.loads(
            dog("--json", "vdi", "backup", f"{NAME}@{tag}", path, *(["--since", since] if since else []))
        )
        if since:
            old, new = resized(self.snapshots[since], len(self.data)), self.snapshots[tag]
            differing = sum(4096 for at in range(0, len(new), 4096) if old[at:at + 4096] != new[at:at + 4096])
            if saved["data"] > differing:
                fail(f"the backup has {saved['data']} bytes, and only {differing} differ")
        if since != self.restored:
            dog("vdi", "rollback", COPY, "-s", since)
        dog("vdi", "restore", path, COPY)
        os.remove(path)
        self.restored = tag
        expect("the restored VDI", dog("vdi", "read", COPY), self.data)

    def save(self, tag):
        dog("cluster", "snapshot", "save", ARCHIVE, NAME, "-s", tag)
        self.saves[tag] = dict(self.snapshots)

    def check_save(self, tag):
        """Loads all of it, and half of the snapshots apart: each must be right without those it was compared with."""
        prefix, snapshots = f"{tag}-", self.saves[tag]
        some = rng.sample(list(snapshots), (len(snapshots) + 1) // 2)
        dog(
            "cluster",
            "snapshot",
            "load",
            ARCHIVE,
            *[f"{NAME}@{each}" for each in some],
            "-s",
            tag,
            "--prefix",
            "part" + prefix,
        )
        dog("cluster", "snapshot", "load", ARCHIVE, "-s", tag, "--prefix", prefix)
        for each, data in snapshots.items():
            name = f"{'part' if each in some else ''}{prefix}{NAME}@{each}"
            expect(f"{each} of the save {tag}", dog("vdi", "read", name), data)
        expect(f"the VDI of the save {tag}", dog("vdi", "read", prefix + NAME), self.saves[tag][tag])


def main():
    chain, rounds = Chain(), int(ROUNDS)
    chain.snapshot("s0")
    chain.check_backup("s0", None)
    operations = [chain.write, chain.write_same_bytes, chain.trim, chain.delete_snapshot] + [
        chain.resize,
        chain.roll_back,
    ] * 2
    for number in range(1, rounds + 1):
        if "--convert" in sys.argv and number == rounds * 2 // 3:
            chain.convert()
        for _ in range(rng.randint(0, 3)):
            rng.choice(operations)()
        tag, since = f"s{number}", rng.choice([chain.restored, rng.choice(list(chain.snapshots))])
        chain.check_changed_since(NAME, since)
        chain.snapshot(tag)
        chain.check_changed_since(f"{NAME}@{tag}", since)
        chain.check_backup(tag, since)
        if number % 3 == 0 or number == rounds:
            chain.save(tag)
    for tag in sorted({rng.choice(list(chain.saves)), f"s{rounds}"}):
        chain.check_save(tag)


main()
