"""Adds what format level 5 stores to a fixture. Tagged records and the second copy of the log are in every fixture."""
import copy

from clients import require_same
from fixture_model import Model
from nodes import wait_until

KB, MB = 1 << 10, 1 << 20
OBJECT = 4 * MB
DAY_S = 86400


def add_registrations(m: Model) -> None:
    m.create("registered", MB)
    m.write("registered", ("registered", 0, 8 * KB))
    for command in ("register registered ha~one --group vm7", "register registered ha~two --group vm7",
                    "register registered ha~gone --group vm7", "unregister registered ha~gone"):
        m.programs.dog(f"vdi lock {command}")
    m.registered["registered"] = "ha~two"
    m.expect("vdi lock show registered", {"registered": m.programs.dog("vdi lock show registered")["registered"]})


def add_settings(m: Model) -> None:
    """Needs the group, schedule and mirror of fixture_features.py."""
    m.programs.dog("cluster scrub --period 14d")
    m.expect("cluster scrub", {"scrub_period_s": 14 * DAY_S})
    m.programs.dog("mirror set shop --verify-every 9d")
    m.programs.dog("mirror sync shop --verify")
    m.sync_mirrors()
    m.expect("mirror status shop", {"verify_every_seconds": 9 * DAY_S})
    m.create("member", MB)
    m.programs.dog("group create renamed member")
    m.programs.dog("vdi rename member former")
    m.vdis["former"] = m.vdis.pop("member")
    m.keep("group list", "name", "vdis")


def add_cancelled_move(m: Model) -> None:
    """The rate limit keeps the move running until it is cancelled."""
    m.create("returned", 2 * OBJECT)
    m.write("returned", ("returned", 0, 512 * KB), ("returned", OBJECT, 512 * KB))
    m.programs.dog("node recovery set-throttle --busy 64K --idle 64K")
    m.programs.dog("vdi move returned --pool fast --no-wait")
    m.programs.dog("vdi move returned --cancel --no-wait")
    m.programs.dog("node recovery set-throttle --busy auto --idle none")
    m.keep("node recovery get-throttle")
    m.programs.wait_healthy()
    m.expect("vdi info returned", {"pool": "default"})


def add_archive_chain(m: Model) -> None:
    """Each later save stores an object as a difference from the save before it."""
    m.create("chained", MB)
    m.write("chained", ("chained", 0, 512 * KB))
    for save in range(3):
        m.write("chained", (f"chained {save}", save * 64 * KB, 4 * KB))
        m.programs.dog(f"cluster snapshot save chain chained -s save{save}")
        m.backups.append({"command": f"cluster snapshot load chain -s save{save} --prefix save{save}-",
                          "vdis": {f"save{save}-chained": copy.deepcopy(m.vdis["chained"])}})


def add_marks(m: Model) -> None:
    """A node that stops records its journal marks and its position in the scrub."""
    for node in range(len(m.nodes)):
        require_same("the exit code", m.programs.stop(f"node{node}"), [0])
        m.start_node(node)
        m.programs.wait_healthy(node)


def grow_store(m: Model, size: int) -> None:
    """Restarts the only node with a store that is so much larger that its metadata log moves."""
    m.stop()
    m.nodes[0] = f"--store extent --store-size {size // MB}M"
    m.open()
    wait_until("the store to grow", lambda: m.programs.dog("node md info")[0]["size"] > 0.8 * size)
