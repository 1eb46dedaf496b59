#!/usr/bin/python3
"""An open file of sheepfs stays with its VDI when the name passes to another one.

test-sheepfs-identity.py CASE VDI_DIRECTORY DOG_COMMAND...

The case `reconnect` prints a line when the connection is to be broken, and waits for a line on standard input.
"""

import errno
import os
import subprocess
import sys

case, directory, *dog_command = sys.argv[1:]
os.chdir(directory)
MARK = b'OLD!' * 128


def dog(*arguments):
    return subprocess.run(
        [*dog_command, *arguments], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, check=True
    ).stdout


def make(name, data):
    with open(name, 'wb') as file:
        file.write(data)


def opened():
    make(case, b'A' * 4096)
    return os.open(case, os.O_RDWR)


def rename_and_create():
    dog('vdi', 'rename', case, case + '.old')
    dog('vdi', 'create', case, '8K')


def expect_failures(fd, contents):
    """The file's VDI is gone, and another one with these contents has its name."""
    os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_DONTNEED)
    attempts = {
        'write': lambda: os.pwrite(fd, MARK, 0),
        'append': lambda: os.pwrite(fd, MARK, 1 << 20),
        'read': lambda: os.pread(fd, 512, 0),
        'grow': lambda: os.ftruncate(fd, 2 << 20),
        'truncate': lambda: os.ftruncate(fd, 0),
    }
    for what, attempt in attempts.items():
        try:
            attempt()
        except OSError as error:
            assert error.errno in (errno.EIO, errno.ESTALE), (what, error)
        else:
            raise AssertionError(what + ' succeeded')
    assert dog('vdi', 'read', case) == contents, 'the new VDI was changed'


def expect_writes_in(fd, name):
    os.pwrite(fd, MARK, 0)
    os.pwrite(fd, MARK, 16384)
    os.fsync(fd)
    expected = (MARK + b'A' * 3584).ljust(16384, b'\0') + MARK
    assert dog('vdi', 'read', name) == expected, 'the writes are not in their VDI'
    os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_DONTNEED)
    assert os.pread(fd, 1 << 20, 0) == expected, 'the file reads something else'


def expect_new_vdi_untouched():
    assert dog('vdi', 'read', case) == bytes(8192), 'the new VDI was changed'


def mv():
    fd = opened()
    make('mv.new', b'N' * 4096)
    os.rename('mv.new', case)
    expect_failures(fd, b'N' * 4096)


def rm():
    fd = opened()
    os.unlink(case)
    make(case, b'N' * 4096)
    expect_failures(fd, b'N' * 4096)


def rollback():
    fd = opened()
    dog('vdi', 'snapshot', case, '-s', 'before')
    dog('vdi', 'rollback', case, '-s', 'before', '--force')
    expect_failures(fd, b'A' * 4096)


def rename():
    fd = opened()
    rename_and_create()
    expect_writes_in(fd, case + '.old')
    expect_new_vdi_untouched()


def snapshot():
    fd = opened()
    dog('vdi', 'snapshot', case, '-s', 'before')
    with open(case, 'rb'):
        assert os.stat(case).st_ino == os.fstat(fd).st_ino, 'the snapshot made it another file'
    expect_writes_in(fd, case)
    assert dog('vdi', 'read', case + '@before') == b'A' * 4096, 'the snapshot was changed'


def cached():
    """A path means the VDI that has the name now, although the kernel still has the old one under it."""
    make('../config/attribute_ms', b'600000')
    try:
        for change in lambda: make(case, b'N' * 8192), lambda: os.truncate(case, 0):
            make(case, b'A' * 4096)
            dog('vdi', 'rename', case, case + '.old')
            dog('vdi', 'create', case, '8K')
            change()
            assert dog('vdi', 'read', case + '.old').rstrip(b'\0') == b'A' * 4096, 'the renamed VDI was changed'
            dog('vdi', 'delete', '--force', case + '.old')
    finally:
        make('../config/attribute_ms', b'1000')


def reconnect():
    fd = opened()
    os.pwrite(fd, b'A' * 4096, 0)
    os.fsync(fd)
    os.ftruncate(fd, 16384 + 512)
    os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_DONTNEED)
    os.pread(fd, 512, 16384)  # the connection now covers the whole file
    rename_and_create()
    print('ready', flush=True)
    sys.stdin.readline()
    expect_writes_in(fd, case + '.old')
    expect_new_vdi_untouched()


{f.__name__: f for f in (mv, rm, rollback, rename, snapshot, cached, reconnect)}[case]()
