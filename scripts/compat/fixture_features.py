"""Adds what format level 4 stores to a fixture: pools, limits, holders, catalogs and data protection."""
import copy

from clients import require_same
from fixture_model import SECONDARY, Model
from nodes import address, wait_until

KB, MB = 1 << 10, 1 << 20


def add_pools(m: Model) -> None:
    m.programs.dog("pool set default --class hdd --failure-domain rack --yes")
    m.programs.dog("pool create fast --class ssd --failure-domain rack --copies 2 --quota 100T")
    m.programs.wait_healthy()
    m.create("limited", 8 * MB, "--pool fast --min-copies 2")
    m.write("limited", ("limited", 4 * MB - 8 * KB, 16 * KB))
    m.programs.dog("vdi limit limited --iops 5000 --bandwidth 200M --burst-iops 9000 --burst-seconds 7")
    m.create("moved", MB)
    m.write("moved", ("moved", 0, 32 * KB), ("", 4 * KB, 8 * KB))
    m.programs.dog("vdi move moved --pool fast --wait")
    m.keep("pool list", "name", "class", "failure_domain", "quota")
    m.keep("vdi limit limited")
    m.expect("vdi info limited", {"pool": "fast", "min_copies": 2})
    m.expect("vdi info moved", {"pool": "fast"})
    m.expect("node info n4", {"class": "ssd", "location": {"rack": "r4"}})


def add_holders(m: Model) -> None:
    for name in ("held", "attached"):
        m.create(name, MB)
        m.write(name, (name, 0, 8 * KB))
    m.programs.dog("vdi lock transfer held vm-old")
    m.programs.dog("vdi lock transfer held vm-new --from vm-old")
    m.programs.dog("vdi attach attached --holder vm-vhost --socket a --serial S123 --queues 2")
    m.holders |= {"held": "vm-new", "attached": "vm-vhost"}
    m.expect("vdi lock show held", {"fenced": ["vm-old"]})
    m.expect("vdi attachments", [{"holder": "vm-vhost", "serial": "S123", "queues": 2}])


def add_catalogs(m: Model) -> None:
    for number in range(3):
        m.programs.dog(f"bucket create spread-{number} --owner ann --pool fast")
        m.put(f"spread-{number}/object", 70 * KB + number)
    m.programs.dog("fs create second --root trust --pool fast")
    m.write_file("second", "/file", ("second catalog", 0, 70 * KB))
    m.trees["second"] = {"/file": {"type": 1, "mode": 0o644, "links": 1, "uid": 0, "gid": 0}}
    m.expect("fs list", [{"name": "home"}, {"name": "second"}])
    services = [catalog["service"] for catalog in m.programs.dog("catalog list")]
    require_same(f"several catalogs of each in {services}", min(map(services.count, ("s3", "nfs"))) > 1, True)
    m.programs.dog("catalog save s3 monday")
    m.keep("catalog saves")


def add_group_and_schedule(m: Model) -> None:
    members = ("shop-os", "shop-db")
    for name in members:
        m.create(name, 5 * MB)
        m.write(name, (f"{name} first", 0, 16 * KB))
    m.programs.dog("group create shop shop-os shop-db")
    m.programs.dog("group snapshot shop -s monday")
    for name in members:
        m.vdis[f"{name}@monday"] = copy.deepcopy(m.vdis[name])
        m.write(name, (f"{name} second", 4 * KB, 4 * KB))
    m.programs.dog("schedule create auto --group shop --every 15m --keep-last 50 --keep-daily 7")
    m.programs.dog("schedule run auto")
    m.schedules.append("auto")
    for name in m.vdi_names():
        if "@auto" in name:
            m.vdis[name] = copy.deepcopy(m.vdis[name.split("@")[0]])
    m.programs.dog("vdi protect shop-db")
    m.expect("vdi info shop-db", {"protected": True})
    m.keep("group list", "name", "vdis")
    m.keep("schedule list", "name", "group", "every_seconds", "keep")


def add_trash(m: Model) -> None:
    m.programs.dog("trash retention 30d")
    m.keep("trash retention")
    m.create("binned", MB)
    m.write("binned", ("binned first", 0, 8 * KB))
    m.snapshot("binned", "old")
    m.write("binned", ("binned second", 0, 4 * KB))
    m.programs.dog("vdi delete binned --yes")
    m.backups.append({"command": "trash restore binned",
                      "vdis": {name: m.vdis.pop(name) for name in ("binned", "binned@old")}})


def add_mirror(m: Model) -> None:
    """A second cluster with a copy of the group. The primary has a change that it has not sent."""
    m.start_secondary()
    wait_until("the secondary", lambda: m.programs.run(f"dog -a {address(SECONDARY)} node list").returncode == 0)
    m.programs.dog("cluster format -c 1 --nodes 1", SECONDARY)
    m.programs.dog(f"mirror create shop --group shop --no-tls --to {address(SECONDARY)} --every 15m --rate 100M")
    m.mirrors["shop"] = {"shop-os": None, "shop-db": None}
    m.sync_mirrors()
    m.write("shop-db", ("not mirrored yet", 4 * MB, 4 * KB))
    m.keep("mirror list", "name", "role")
