#!/usr/bin/env python3
"""Random operations on a file and on bytes in memory; both must always be the same.

file-model.py FILE OPERATIONS SEED
"""
import ctypes
import mmap
import os
import random
import sys

KEEP_SIZE, PUNCH_HOLE, ZERO_RANGE = 1, 2, 16
LIMIT = 9 << 20
libc = ctypes.CDLL(None, use_errno=True)
libc.fallocate.argtypes = [ctypes.c_int, ctypes.c_int, ctypes.c_long, ctypes.c_long]


def fallocate(fd, mode, offset, length):
    if libc.fallocate(fd, mode, offset, length) != 0:
        raise OSError(ctypes.get_errno(), "fallocate")


def main():
    path, count, seed = sys.argv[1], int(sys.argv[2]), int(sys.argv[3])
    rng = random.Random(seed)
    model = bytearray()
    fd = os.open(path, os.O_RDWR | os.O_CREAT | os.O_TRUNC)

    def span():
        offset = rng.randrange(max(1, len(model)))
        return offset, rng.randrange(1, 200_000)

    for step in range(count):
        what = rng.choice(["write", "write", "append", "read", "read", "truncate", "punch", "zero", "map", "sync", "reopen"])
        offset, length = span()
        if what in ("write", "append"):
            if what == "append":
                offset = min(len(model) + rng.choice([0, 0, 5000]), LIMIT)
            data = rng.randbytes(length)
            assert os.pwrite(fd, data, offset) == length
            if offset > len(model):
                model.extend(bytes(offset - len(model)))
            model[offset:offset + length] = data
        elif what == "read":
            assert os.pread(fd, length, offset) == model[offset:offset + length], f"step {step}: read at {offset}"
        elif what == "truncate":
            size = rng.randrange(LIMIT) if rng.random() < 0.3 else offset
            os.ftruncate(fd, size)
            del model[size:]
            model.extend(bytes(size - len(model)))
        elif what in ("punch", "zero") and model:
            fallocate(fd, KEEP_SIZE | (PUNCH_HOLE if what == "punch" else ZERO_RANGE), offset, length)
            end = min(offset + length, len(model))
            model[offset:end] = bytes(end - offset)
        elif what == "map" and len(model) > 0:
            with mmap.mmap(fd, len(model)) as view:
                end = min(offset + 100, len(model))
                view[offset:end] = b"m" * (end - offset)
                view.flush()
            model[offset:end] = b"m" * (end - offset)
        elif what == "sync":
            os.fsync(fd)
        elif what == "reopen":
            os.close(fd)
            fd = os.open(path, os.O_RDWR)
        assert os.fstat(fd).st_size == len(model), f"step {step}: {what} left a size of {os.fstat(fd).st_size}, not {len(model)}"
    os.close(fd)
    with open(path, "rb") as file:
        assert file.read() == model, "the file is not what it should be"


main()
