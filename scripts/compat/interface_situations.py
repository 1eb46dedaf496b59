"""The situations in which the interface is observed: one cluster, from its first start to its shutdown.

Every release goes through the same situations, and records nothing for commands that it lacks. Entries contain the
command lines, so add situations but do not edit existing ones.
"""
import concurrent.futures
import importlib
import json
import urllib.request

import interface_features
import interface_level5
from interface_observer import Observer
from nodes import HOST, TIMEOUT_S, address, nbd_port, service_options, wait_until

nbd = importlib.import_module("nbd")
METRICS_PORT, MONITOR_PORT = 9100, 7100
DATA = b"interface test\n." * 4096


def has_monitor(o: Observer) -> bool:
    return "flag shepherd --alert-command" in o.entries


def start_node(o: Observer, node: int) -> None:
    options = "--random-seed " + str(node + 1)
    if has_monitor(o):
        options += f" --poll-us 0 {service_options(node)} --metrics-port {METRICS_PORT + node} --log-format json"
    o.programs.start_node(node, options)


def without_cluster(o: Observer) -> None:
    o.state = "no cluster"
    for command in ("dog --version", "dog -V", "dog version", "dog help vdi list", "dog manual", "dog completion bash",
                    "dog completion zsh", "dog complete vd", "sheep --version", "shepherd --version",
                    "sheepfs --version", "sheep --check data", "sheep --check --next-release data", "shepherd --check",
                    "sheep -b 127.0.0.1 missing/data", "storedump missing"):
        o.exits(command)
    for program in ("dog", "sheep", "shepherd", "sheepfs", "storedump", "ecstrip"):
        o.exits(f"{program} --help")
        o.exits(f"{program} -h")
        o.exits(f"{program} --no-such-flag", misuse=True)
    o.dog("cluster info", "security key cluster.key", "security key cluster.key", "security disk-key drive.key",
          "security init ca", "security issue node n1 --ca ca --address 127.0.0.1", "security issue client vm1 --ca ca",
          "security issue admin ann --ca ca", "security issue monitor m1 --ca ca", "security revoke vm1 --ca ca")
    o.tables("security list --ca ca")
    o.dog("security rotate ca", "security rotate cluster.key", "security rotate cluster.key --finish")
    o.dog("no-such-command", "vdi create", misuse=True)


def unformatted(o: Observer) -> None:
    o.state = "unformatted"
    for node in range(3):
        start_node(o, node)
    o.programs.wait_for_nodes(3)
    o.dog("cluster info", "cluster check", "vdi list", "vdi create a 12M", "cluster format")
    o.programs.run(f"dog -a {HOST} -p 7000 cluster format -c 3")
    o.programs.wait_healthy()
    o.state = "empty"
    o.dog("cluster format -c 3", "vdi list")


def environment(o: Observer) -> None:
    """Each of these fails differently if the variable or file is ignored."""
    o.state = "healthy"
    (o.programs.work / "config/sheepdog").mkdir(parents=True)
    (o.programs.work / "config/sheepdog/dog.conf").write_text('address = "127.0.0.1"\nport = 6999\n')
    o.exits("dog cluster info")
    o.exits("dog cluster info", SHEEPDOG_DOG_ADDR="127.0.0.2")
    o.exits("dog cluster info", SHEEPDOG_DOG_PORT="6999")
    if "flag dog --config" in o.entries:
        o.exits("dog --config config/sheepdog/dog.conf cluster info")
        o.exits("dog cluster info", XDG_CONFIG_HOME="config")
        o.exits("dog cluster info", SHEEPDOG_CLUSTER_KEY="missing")
        o.exits("dog cluster info", SHEEPDOG_TLS_CERTIFICATES="missing")


def volumes(o: Observer) -> None:
    o.dog("vdi create a 12M", "vdi create a 12M", "vdi create b 12M -c 2", "vdi resize b 20M", "vdi resize b 12M",
          "vdi create many 12M -c 5", "vdi info missing", "vdi delete missing", "vdi read missing",
          "node drain 127.0.0.1:6999", "vdi create 'with space' 12M", "vdi delete 'with space'")
    o.dog("vdi create odd 1000", "vdi create odd many", misuse=True)
    for name in ("at@sign", "sl/ash"):
        o.exits(f"dog vdi create {name} 12M", misuse=True)
        o.programs.run(f"dog -a {HOST} -p 7000 vdi delete {name}")
    o.dog("vdi write a", "vdi write b 4K", stdin=DATA)
    o.exits("dog vdi read a 0 4K")
    o.dog("vdi list", "vdi info a", "vdi check a")


def snapshots_and_locks(o: Observer) -> None:
    if "command dog vdi snapshot" not in o.entries:
        return
    wait_until("the S3 and NFS catalogs to be attached", lambda: len(o.programs.dog("vdi lock list")) >= 2)
    o.dog("vdi create e 28M --copy-policy 2:1", "vdi write e", stdin=DATA)
    o.dog("vdi snapshot a -s one", "vdi snapshot a -s one", "vdi clone a@one c", "vdi rename c clone",
          "vdi rollback a -s one -n", "vdi rollback a -s one -f", "vdi snapshot a -s two", "vdi setattr a key value",
          "vdi setattr a key other -x", "vdi getattr a key", "vdi getattr a missing", "vdi acl b allow vm1 --ro",
          "vdi lock take b", "vdi delete b")
    client = nbd.NBD()
    client.connect_uri(f"nbd://{HOST}:{nbd_port(0)}/a")
    client.pwrite(client.pread(4096, 0), 0)
    client.flush()
    for name in ("a@one", "a@two", "clone"):  # a VDI has no owner before its first request
        o.programs.output(f"dog -a {HOST} -p 7000 vdi read {name} 0 512")
    with concurrent.futures.ThreadPoolExecutor() as pool:  # top lists only VDIs with traffic
        top = pool.submit(o.dog, "top 1 1")
        while concurrent.futures.wait([top], timeout=0.05).not_done:
            client.pread(512, 0)
        top.result()
    o.tables("vdi list", "vdi du", "vdi tree", "vdi clients", "vdi lock list", "vdi getattr a", "vdi acl b list",
             "vdi object a -i 0", "vdi track a -i 0", "vdi check e", "vdi stat a 1 1")
    o.dog("vdi info e", "vdi info a@one", "vdi info clone", "vdi object e -i 0", "vdi graph", "vdi list -q",
          "vdi delete a -n")
    monitor_routes(o, "/api/overview", "/api/disks", "/api/disks?search=a&first=1")
    client.shutdown()
    o.dog("vdi lock unlock b", "vdi lock unlock b", "vdi acl b deny vm1", "vdi acl b open", "vdi setattr a key -d",
          "vdi resize b 12M --allow-shrink", "vdi alter-copy b -c 3 --no-wait", "vdi delete b --force")


def backups(o: Observer) -> None:
    o.dog("vdi export a a.raw", "vdi export a a.raw", "vdi import a.raw imported", "vdi backup a@one full.backup",
          "vdi backup a@two next.backup --since one", "vdi restore full.backup --check",
          "vdi restore full.backup restored", "vdi restore next.backup restored", "vdi restore a.raw garbage",
          "vdi delete restored --yes", "cluster snapshot save archive imported -s first")
    o.tables("cluster snapshot list archive", "cluster snapshot show archive -s first")
    o.dog("cluster snapshot show archive --check", "cluster snapshot load archive --prefix loaded-",
          "cluster snapshot delete archive first")


def services(o: Observer) -> None:
    if "command dog http" not in o.entries:
        return
    wait_until("the S3 gateway", lambda: o.programs.run(f"dog -a {HOST} -p 7000 http user list").returncode == 0)
    o.dog("http user add ann --name Ann --email ann@example.org --access-key ANN --secret-key secret",
          "http user add ann", "http user limit ann --buckets 5 --bytes 20M", "bucket create photos --owner ann",
          "bucket quota photos --bytes 12M --objects 9", "bucket info missing",
          "fs create home --quota 20M --client 127.0.0.0/8", "fs create home", "fs set home --access ro --root trust",
          "fs snapshot home -s one", "fs info missing")
    o.tables("http user list", "bucket list", "bucket info photos", "fs list", "fs info home", "fs check home")
    o.dog("http user key add ann", "http user key remove ANN", "bucket remove photos", "http user remove ann",
          "fs delete home@one --yes")


def nodes(o: Observer) -> None:
    o.programs.wait_healthy()
    o.tables("cluster info", "cluster df", "cluster check", "node list", "node info", "node md info", "node stat 1 1",
             "node md info --all", "node recovery", "node log level get", "upgrade status", "cluster reweight -n")
    o.dog("cluster wait healthy", "cluster wait --nodes 4 --for 1", "cluster check --repair",
          "cluster grace", "cluster grace 1h", "cluster alter-copy -c 3", "cluster recover disable",
          "cluster recover enable", "cluster recover force --yes", "cluster secure on", "cluster secure off",
          "node recovery info", "node recovery set-throttle --busy 20M --idle none", "node recovery get-throttle",
          "node log level set info", "node log level list", "node vnodes set 128", "upgrade finalize")


def drives(o: Observer) -> None:
    o.state = "second drive"
    drive = o.programs.work / "drive"
    drive.mkdir()
    for action in ("plug", "drain --wait", "undrain", "unplug --wait"):
        result = o.programs.run(f"dog -a {HOST} -p 7000 --json node md {action} '{drive}'")
        if "command dog node md" in o.entries:
            o.note("exit", f"dog node md {action} DRIVE", result.returncode)
            o.note_json(f"dog node md {action} DRIVE", result.stdout.decode())


def monitor_overview() -> dict[str, object]:
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(
            f"http://{HOST}:{MONITOR_PORT}/api/overview", timeout=TIMEOUT_S) as response:
        return dict(json.load(response))


def monitor_routes(o: Observer, *paths: str) -> None:
    if not has_monitor(o):
        return
    seen = set()

    def polled_twice() -> bool:  # so that one poll began after the last change
        seen.add(monitor_overview()["time"])
        return len(seen) > 2
    wait_until("the monitor to poll", polled_twice)
    for path in paths:
        o.route("shepherd", MONITOR_PORT, path)
    for server, port in (("shepherd", MONITOR_PORT), ("sheep", METRICS_PORT)):
        for path in ("/metrics", "/healthz", "/missing"):
            o.route(server, port, path)
        o.route(server, port, "/healthz", "POST")


def node_down(o: Observer) -> None:
    o.state = "node down"
    o.programs.wait_healthy()
    o.note("exit", "sheep, on SIGTERM", *o.programs.stop("node2"))
    wait_until("the node to be down", lambda: sum(node["up"] for node in o.programs.dog("node list")) == 2)
    wait_until("the recovery scan", lambda: not o.programs.dog("cluster info")["recovering"])
    o.dog("cluster info", "cluster check", "node list", "vdi check a")
    monitor_routes(o, "/", "/api/overview", "/api/history", "/api/events")
    if has_monitor(o):
        alerts = o.programs.work / "alerts"
        wait_until("an alert", lambda: alerts.exists() and "NODE_DOWN" in alerts.read_text())
        o.note_json("shepherd --alert-command", alerts.read_text())
        o.note("exit", "shepherd, on SIGTERM", *o.programs.stop("monitor"))
        o.note_json("sheep --log-format json", (o.programs.work / "node2.log").read_text().splitlines()[0])
    o.exits("storedump node2")


def no_majority(o: Observer) -> None:
    o.state = "no majority"
    o.dog(f"node kill {address(1)}")
    o.programs.stop("node1")
    wait_until("the majority to be lost", lambda: o.programs.dog("cluster info")["status"] == "no majority")
    o.exits("dog cluster info")
    o.exits("dog cluster check")
    if "command dog cluster wait" in o.entries:  # 1739b1e waits until its timeout
        o.dog("vdi create late 12M")
    for node in (1, 2):
        start_node(o, node)
    o.programs.wait_healthy()


def features(o: Observer) -> None:
    if "command dog pool" not in o.entries:
        return
    interface_features.create(o)
    o.programs.wait_healthy()
    o.programs.start("monitor", f"shepherd --seed {address(0)} --heartbeat-interval 0.2 monitor", MONITOR_PORT)
    monitor_routes(o, "/api/status", "/api/pools", "/api/pool?name=fast", "/api/nodes", "/api/vdis", "/api/vdi?name=db",
                   "/api/node?id=0", "/api/vdi?name=missing")
    o.programs.stop("monitor")
    if "command dog cluster scrub" in o.entries:
        interface_level5.observe(o)
    interface_features.remove(o)


def formatted_again(o: Observer) -> None:
    o.state = "formatted again"
    o.dog("cluster format -c 2 --force --yes", f"node drain {address(2)}",
          f"node undrain {address(2)}")


def witness(o: Observer, options: str, port: int) -> None:
    """Records whether this command line starts a witness, and whether that listens on `port`."""
    command = f"shepherd {options} --seed {address(0)} witness{port}"
    process = o.programs.spawn("witness", command)

    def listed() -> list[str]:
        return [node["address"] for node in o.programs.dog("node list") if node["witness"] and node["up"]]
    wait_until("the witness to join", lambda: process.poll() is not None or listed())
    if process.poll() is None:
        o.note("port", command, f"witness at {listed()[0]}")
        o.programs.stop("witness")
        wait_until("the witness to be down", lambda: not listed())


def shutdown(o: Observer) -> None:
    o.state = "shutdown"
    o.dog("cluster shutdown")
    o.note("exit", "sheep", o.programs.daemons["node0"].wait(TIMEOUT_S))


def observe(o: Observer) -> None:
    without_cluster(o)
    unformatted(o)
    if has_monitor(o):
        o.programs.start("monitor", f"shepherd --seed {address(0)} --heartbeat-interval 0.2 --failure-timeout 0 "
                         "--alert-command 'cat >>alerts' monitor", MONITOR_PORT)
    for situation in (environment, volumes, snapshots_and_locks, backups, services, nodes, node_down, no_majority):
        situation(o)
    features(o)
    o.state = "healthy"
    witness(o, f"-l {HOST}:7100 --heartbeat-interval 100", 7100)
    witness(o, f"-l {HOST}:7110", 7110)
    witness(o, f"--witness -l {HOST} -p 0", 7102)
    formatted_again(o)
    drives(o)
    interface_level5.forced_recovery(o)
    shutdown(o)
