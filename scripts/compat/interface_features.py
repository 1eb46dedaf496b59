"""Situations for the features of release 0.2.0. As in interface_situations.py, add but do not edit."""
from interface_observer import Observer
from nodes import HOST, address, client_port, wait_until

SECONDARY = 9


def pools_and_limits(o: Observer) -> None:
    o.dog("pool create fast --copies 2 --quota 1T", "pool create fast", "pool set fast --quota 2T --dry-run",
          "pool set fast --quota 2T", "pool info missing", "vdi create db 12M --pool fast --min-copies 2",
          "vdi create os 12M", "vdi create huge 3T --pool fast", "pool delete fast", "vdi move os --pool fast --wait",
          f"vdi move db {address(0)}", "vdi move db --auto", "vdi flatten clone", "cluster sideline",
          "cluster sideline off", f"node readmit {address(1)}", "node md dismiss /missing",
          "vdi limit db --iops 5000 --bandwidth 20M --burst-iops 9000 --burst-seconds 5")
    o.programs.wait_healthy()
    o.tables("pool list", "pool info fast", "vdi limit db")
    o.dog("vdi list --pool fast", "vdi info db", "cluster check --pool fast")


def holders(o: Observer) -> None:
    o.dog("vdi create guest 12M", "vdi lock transfer guest old", "vdi lock transfer guest new --from other",
          "vdi lock transfer guest new --from old", "vdi lock show guest", "vdi attach guest --holder old --socket g",
          "vdi lock readmit guest old", "vdi attach guest --holder new --socket g --serial S --queues 2")
    o.tables("vdi attachments")
    o.dog("vdi detach guest", "vdi unmap guest", "vdi map missing")


def groups_and_trash(o: Observer) -> None:
    o.dog("group create shop db", "group create shop db", "group add shop os", "group snapshot shop -s one",
          "vdi snapshot db os -s two", "group clone shop copy -s one", "group rollback shop -s one -f",
          "group remove copy copy-os", "group delete copy", "group delete missing", "vdi protect copy-db",
          "vdi delete copy-db", "vdi unprotect copy-db", "trash retention 7d", "trash retention", "vdi delete copy-db",
          "vdi delete copy-os", "trash restore copy-os --as back", "trash restore missing",
          "schedule create auto --group shop --every 1d --keep-last 3", "schedule run auto", "schedule pause auto",
          "schedule set auto --keep-daily 7", "schedule resume auto", "schedule show auto", "schedule show missing")
    o.tables("group list", "trash list", "schedule list")


def catalogs(o: Observer) -> None:
    o.dog("catalog check s3 --data", "catalog check nfs", "catalog list", "catalog save s3 monday")
    o.tables("catalog saves")
    o.dog("catalog restore s3 monday --yes", "catalog delete-save s3 monday", "catalog delete-save s3 missing",
          "catalog salvage s3 --yes", "catalog move s3 --pool default")


def mirrors(o: Observer) -> None:
    port = client_port(SECONDARY)
    o.programs.start("secondary", f"sheep -b {HOST} -p {port} --poll-us 0 --journal-size 32 secondary", port)
    wait_until("the secondary", lambda: o.programs.run(f"dog -a {address(SECONDARY)} node list").returncode == 0)
    o.programs.dog("cluster format -c 1 --nodes 1", SECONDARY)
    o.dog(f"mirror create shop --group shop --no-tls --to {address(SECONDARY)} --every 1d")
    # Otherwise `sync` may return after the first transfer, while the one that it requested still runs.
    wait_until("the first transfer", lambda: o.programs.dog("mirror status shop")["state"] == "idle")
    o.dog("mirror sync shop", "mirror set shop --rate 20M", "mirror status shop", "mirror status missing")
    o.tables("mirror list")


def create(o: Observer) -> None:
    o.state = "features"
    for situation in (pools_and_limits, holders, groups_and_trash, catalogs, mirrors):
        situation(o)


def remove(o: Observer) -> None:
    o.dog("mirror pause shop", "mirror resume shop", "mirror failback shop", "mirror demote shop",
          "mirror promote shop --force", "mirror delete shop", "schedule delete auto", "trash purge --all --yes",
          "vdi limit db --clear", "pool create spare", "pool delete spare")
    o.programs.stop("secondary")
