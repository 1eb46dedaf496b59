"""Situations for the features of release 0.3.0. As in interface_situations.py, add but do not edit."""
from interface_observer import Observer

DATA = b"level 5 test\n..." * 4096


def recovery(o: Observer) -> None:
    o.dog("cluster scrub", "cluster scrub --period 14d", "node recovery set-throttle --busy auto",
          "node recovery get-throttle", "cluster grace 90min", "cluster wait --nodes 3 --for 5m")
    o.tables("cluster scrub")


def registered_holders(o: Observer) -> None:
    o.dog("vdi create shared 12M", "vdi lock register shared ha~one --group vm", "vdi lock register shared ha~three",
          "vdi lock register shared ha~two --group vm", "vdi lock register missing ha~one", "vdi lock show shared",
          "vdi lock unregister shared ha~one", "vdi lock unregister shared ha~two")


def cancelled_move(o: Observer) -> None:
    """The rate limit keeps the move running until it is cancelled."""
    o.dog("vdi create slow 28M")
    o.programs.output("dog vdi write slow", DATA * 128)
    o.programs.dog("node recovery set-throttle --busy 64K --idle 64K")
    o.programs.dog("vdi move slow --pool fast --no-wait")
    o.dog("vdi move slow --cancel --no-wait")
    o.programs.dog("node recovery set-throttle --busy none --idle none")
    o.programs.dog("vdi delete slow --force --permanent")
    o.dog("vdi move os --cancel", "vdi move missing --cancel")


def verified_copies(o: Observer) -> None:
    o.dog("vdi create saved 12M")
    o.dog("vdi write saved", stdin=DATA)
    o.dog("cluster snapshot save checked saved -s one --verify-every 7d",
          "cluster snapshot save checked saved -s two --check",
          "cluster snapshot load checked -s two --skip-lost --prefix checked-",
          "cluster snapshot delete checked one --without-lock",
          "mirror set shop --verify-every 7d", "mirror sync shop --verify", "mirror status shop")


def forced_recovery(o: Observer) -> None:
    o.state = "level 5"
    o.dog("cluster recover force --damaged --yes")


def observe(o: Observer) -> None:
    """Needs what interface_features.create has made."""
    o.state = "level 5"
    for situation in (recovery, registered_holders, cancelled_move, verified_copies):
        situation(o)
    o.state = "features"
