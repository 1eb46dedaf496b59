#!/usr/bin/python3
"""Is a snapshot a cut through time? Writes numbers, one after the other, and looks how far a snapshot goes.

    nbd-cut.py write STOPFILE URI [URI ...]   block after block, each when the one before was answered, through each URI in turn,
                                              over and over, until STOPFILE exists; prints the longest time that a write took, in ms
    nbd-cut.py check URI                      the blocks hold a run of numbers without a gap: those written up to one moment; prints the last

Block n holds the number of the last write to it, so the numbers of all blocks together name one moment, or the disk never was like this.
"""
import os
import struct
import sys
import time

import nbd

BLOCK, BLOCKS = 4096, 600  # over three objects: every fifth block of 4 KB
STEP = 5 * BLOCK


def connect(uri):
    handle = nbd.NBD()
    handle.connect_uri(uri)
    return handle


def write(stop, uris):
    handles = [connect(uri) for uri in uris]
    number, longest = 0, 0.0
    while not os.path.exists(stop):
        number += 1
        began = time.monotonic()
        handles[number % len(handles)].pwrite(struct.pack('<Q', number) * (BLOCK // 8), number % BLOCKS * STEP)
        longest = max(longest, time.monotonic() - began)
    print(f'{number} writes, the longest took {longest * 1000:.0f} ms')


def check(uri):
    handle = connect(uri)
    found = []
    for block in range(BLOCKS):
        data = handle.pread(BLOCK, block * STEP)
        number = struct.unpack_from('<Q', data)[0]
        if data != struct.pack('<Q', number) * (BLOCK // 8):
            sys.exit(f'block {block} holds parts of several writes')
        if number:
            found.append(number)
    if not found:
        sys.exit('nothing is there')
    last = max(found)
    wanted = list(range(max(1, last - BLOCKS + 1), last + 1))
    if sorted(found) != wanted:
        missing = sorted(set(wanted) - set(found))[:5]
        sys.exit(f'it holds write {last}, and lacks earlier ones: {missing}')
    print(last)


if __name__ == '__main__':
    if len(sys.argv) >= 4 and sys.argv[1] == 'write':
        write(sys.argv[2], sys.argv[3:])
    elif len(sys.argv) == 3 and sys.argv[1] == 'check':
        check(sys.argv[2])
    else:
        sys.exit(__doc__)
