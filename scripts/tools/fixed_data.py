"""Test data that do not compress, and are the same in every run. lib.sh has test_data for the same purpose."""
import random
import sys

# Calls with other commands get other data. Paths, addresses and ports change from run to run, so they do not count.
_generator = random.Random(
    repr([word for word in sys.argv[1:] if " " in word or word.replace("-", "_").isidentifier()]))


def fixed_data(size: int) -> bytes:
    return _generator.randbytes(size)
