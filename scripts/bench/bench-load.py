#!/usr/bin/env python3
"""Writes to an NBD export with exactly one flush per 32 writes, and prints counts and latencies as JSON.

fio cannot do this: with --fsync=32 at depth 32, version 3.33 sends about one flush per two writes.
"""
import argparse
import ctypes
import itertools
import json
import os
import random
import time
from collections.abc import Iterator
from functools import partial

import nbd

FLUSH_EVERY = 32


class Load:
    """Every 32nd reply is followed by a flush. Writes continue meanwhile, but only one flush is in flight."""

    def __init__(self, uri: str, length: int, depth: int) -> None:
        self.handle = nbd.NBD()
        self.handle.connect_uri(uri)
        self.data = nbd.Buffer.from_bytearray(bytearray(os.urandom(length)))
        self.depth = depth
        self.writes_sent = self.flushes_sent = self.error = 0
        self.writes: list[float] = []  # latencies of completed requests, in seconds
        self.flushes: list[float] = []

    def on_reply(self, latencies: list[float], sent_at: float, error: ctypes.c_int) -> int:
        latencies.append(time.monotonic() - sent_at)
        self.error = self.error or error.value
        return 1  # retires the command

    def may_write(self) -> bool:
        unflushed = self.writes_sent - len(self.flushes) * FLUSH_EVERY
        in_flight = self.writes_sent - len(self.writes)
        return in_flight < self.depth and unflushed < FLUSH_EVERY + max(FLUSH_EVERY, self.depth)

    def flush_is_due(self) -> bool:
        return self.flushes_sent == len(self.flushes) < len(self.writes) // FLUSH_EVERY

    def flush_or_wait(self) -> None:
        if self.flush_is_due():
            self.flushes_sent += 1
            self.handle.aio_flush(partial(self.on_reply, self.flushes, time.monotonic()))
        elif self.handle.poll(120_000) == 0:
            raise SystemExit("no reply for 120 s")
        if self.error:
            raise SystemExit(f"a request failed: {os.strerror(self.error)}")

    def run(self, offsets: Iterator[int], seconds: float) -> float:
        """Returns the time until the last write was flushed."""
        start = time.monotonic()
        while not self.writes_sent or time.monotonic() - start < seconds:
            for offset in itertools.islice(offsets, FLUSH_EVERY):
                while self.flush_is_due() or not self.may_write():
                    self.flush_or_wait()
                self.writes_sent += 1
                self.handle.aio_pwrite(self.data, offset, partial(self.on_reply, self.writes, time.monotonic()))
        while len(self.flushes) * FLUSH_EVERY < self.writes_sent:
            self.flush_or_wait()
        return time.monotonic() - start


def summary(name: str, latencies: list[float]) -> dict[str, float]:
    ordered = sorted(latencies)
    return {f"{name}_p99_ms": ordered[len(ordered) * 99 // 100] * 1e3, f"{name}_max_ms": ordered[-1] * 1e3}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("uri")
    parser.add_argument("pattern", choices=["random", "sequential"], help="4 KB random or 1 MB sequential writes")
    parser.add_argument("depth", type=int)
    parser.add_argument("seconds", type=float)
    args = parser.parse_args()
    length = 4096 if args.pattern == "random" else 1 << 20
    load = Load(args.uri, length, args.depth)
    places = range(0, load.handle.get_size() - length + 1, length)
    offsets = (random.choice(places) if args.pattern == "random" else places[i % len(places)]
               for i in itertools.count())
    seconds = load.run(offsets, args.seconds)
    load.handle.shutdown()
    print(json.dumps({"seconds": seconds, "writes": len(load.writes), "flushes": len(load.flushes),
                      "bytes": len(load.writes) * length,
                      **summary("write", load.writes), **summary("flush", load.flushes)}))


if __name__ == "__main__":
    main()
