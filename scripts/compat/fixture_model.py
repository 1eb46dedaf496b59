"""What a fixture must contain. Each change is made to the cluster and to the model; verify() compares the two.

The model is stored in the fixture as JSON, so an old fixture does not depend on today's fixture_make.py. Contents are
lists of writes, from which pattern() computes every byte. They are never taken from what a program returned.
"""
import copy
import functools
import hashlib
import importlib
import json
from collections.abc import Callable
from typing import Any

from clients import FileSystem, pattern, require_same, s3_client
from nodes import (HOST, Checks, Failure, Programs, address, client_port, http_port, nbd_port, nfs_port,
                   service_options, wait_until)

nbd = importlib.import_module("nbd")
Write = tuple[str, int, int]  # the arguments of pattern()
BUSY = 8  # dog's exit code; nothing has changed
SECONDARY = 9  # the only node of a second cluster, which receives the mirrors


def content(size: int, writes: list[Write]) -> bytes:
    data = bytearray(size)
    for label, offset, length in writes:
        data[offset:offset + length] = pattern(label, offset, length)
    return bytes(data)


def restrict(found: Any, expected: Any) -> Any:
    """`found` without the keys that `expected` lacks: a later release may add keys."""
    if isinstance(found, dict) and isinstance(expected, dict):
        return {key: restrict(found[key], expected[key]) for key in expected if key in found}
    if isinstance(found, list) and isinstance(expected, list) and len(found) == len(expected):
        return list(map(restrict, found, expected))
    return found


class Model:
    def __init__(self, programs: Programs, stored: dict[str, Any]) -> None:
        self.programs, self.stored = programs, stored
        self.nodes: list[str] = stored["nodes"]  # the options of each; {work} is the fixture's directory
        self.vdis: dict[str, Any] = stored.setdefault("vdis", {})
        self.objects: dict[str, Any] = stored.setdefault("objects", {})  # by BUCKET/KEY
        self.uploads: dict[str, Any] = stored.setdefault("uploads", {})  # unfinished ones, by BUCKET/KEY
        self.files: dict[str, Any] = stored.setdefault("files", {})  # by export, then by path
        self.trees: dict[str, Any] = stored.setdefault("trees", {})  # FileSystem.walk(), by export
        self.replies: dict[str, Any] = stored.setdefault("replies", {})  # by command of dog
        self.backups: list[dict[str, Any]] = stored.setdefault("backups", [])
        self.holders: dict[str, str] = stored.setdefault("holders", {})  # by VDI
        self.registered: dict[str, str] = stored.setdefault("registered", {})  # one of its holders, by VDI
        self.has_services: bool = stored.get("services", True)  # S3 and NFS
        self.schedules: list[str] = stored.setdefault("schedules", [])
        self.mirrors: dict[str, Any] = stored.setdefault("mirrors", {})  # the secondary's VDIs, by mirror

    @functools.cached_property
    def s3(self) -> Any:
        return s3_client(http_port(0))

    def start_secondary(self) -> None:
        port = client_port(SECONDARY)
        self.programs.start(f"node{SECONDARY}", f"sheep -b {HOST} -p {port} --poll-us 0 --journal-size 32 "
                            "--store extent --store-size 256M secondary", port)

    def sync_mirrors(self) -> None:
        for mirror, vdis in self.mirrors.items():
            self.programs.dog(f"mirror sync {mirror}")
            vdis.update({name: copy.deepcopy(self.vdis[name]) for name in vdis})
        self.verify_secondary()

    def run_schedule(self, name: str) -> None:
        """The cluster starts an overdue run by itself, and refuses another until that one has finished."""
        def has_run() -> bool:
            result = self.programs.run(f"dog -a {address(0)} schedule run {name}")
            if result.returncode not in (0, BUSY):
                raise Failure(f"schedule {name} cannot run: {result.stderr.decode(errors='replace')}")
            return result.returncode == 0

        wait_until(f"the overdue run of {name} to finish", has_run)

    def open(self) -> None:
        """Starts stopped nodes and waits for health. Schedules and mirrors are overdue, so it runs them."""
        if self.mirrors:
            self.start_secondary()
            wait_until("the secondary to serve", lambda: self.programs.dog("node info", SECONDARY)["serving"])
            self.verify_secondary()
        self.start()
        for schedule in self.schedules:
            self.run_schedule(schedule)
        self.sync_mirrors()
        self.programs.wait_healthy()

    def start_node(self, node: int) -> None:
        services = service_options(node) if self.has_services else ""
        self.programs.start_node(node, f"--poll-us 0 {services} {self.nodes[node].format(work=self.programs.work)}")

    def start(self) -> None:
        for node in range(len(self.nodes)):
            self.start_node(node)
        self.programs.wait_for_nodes(len(self.nodes))

    def stop(self) -> None:
        self.sync_mirrors()  # so that the model knows what the secondary has
        codes = self.programs.stop(*self.programs.daemons)
        require_same("the exit codes", codes, [0] * len(codes))

    def save(self) -> None:
        (self.programs.work / "model.json").write_text(json.dumps(self.stored, indent=1))

    def create(self, name: str, size: int, options: str = "") -> None:
        self.programs.dog(f"vdi create '{name}' {size} {options}")
        self.vdis[name] = {"size": size, "writes": []}

    def resize(self, name: str, size: int) -> None:
        self.programs.dog(f"vdi resize {name} {size}")
        self.vdis[name]["size"] = size

    def derive(self, command: str, source: str, target: str) -> None:
        """Runs a command of dog after which `target` has the contents of `source`."""
        self.programs.dog(command)
        self.vdis[target] = copy.deepcopy(self.vdis[source])

    def snapshot(self, name: str, tag: str) -> None:
        self.derive(f"vdi snapshot {name} -s {tag}", name, f"{name}@{tag}")

    def connect(self, name: str) -> Any:
        client = nbd.NBD()
        holder = (self.holders | self.registered).get(name)
        client.set_export_name(f"{name}?exclusive={holder}" if holder else name)
        client.connect_tcp(HOST, str(nbd_port(0)))
        return client

    def write_unflushed(self, client: Any, name: str, *writes: Write) -> None:
        for label, offset, length in writes:
            if label:
                client.pwrite(pattern(label, offset, length), offset)
            else:
                client.zero(length, offset)
        self.vdis[name]["writes"] += writes

    def write(self, name: str, *writes: Write) -> None:
        client = self.connect(name)
        self.write_unflushed(client, name, *writes)
        client.flush()
        client.shutdown()

    def put(self, path: str, size: int, **headers: Any) -> None:
        bucket, key = path.split("/", 1)
        self.s3.put_object(Bucket=bucket, Key=key, Body=pattern(key, 0, size), **headers)
        self.objects[path] = {"parts": [size], "multipart": False, "headers": headers}

    def upload_parts(self, path: str, sizes: list[int]) -> None:
        bucket, key = path.split("/", 1)
        upload = self.s3.create_multipart_upload(Bucket=bucket, Key=key)["UploadId"]
        for number, size in enumerate(sizes):
            self.s3.upload_part(Bucket=bucket, Key=key, UploadId=upload, PartNumber=number + 1,
                                Body=pattern(key, sum(sizes[:number]), size))
        self.uploads[path] = {"id": upload, "parts": sizes}

    def complete_upload(self, path: str) -> None:
        bucket, key = path.split("/", 1)
        upload = self.uploads.pop(path)
        parts = [{"PartNumber": number, "ETag": digest.hex()}
                 for number, digest in enumerate(self.part_digests(key, upload["parts"]), 1)]
        self.s3.complete_multipart_upload(Bucket=bucket, Key=key, UploadId=upload["id"],
                                          MultipartUpload={"Parts": parts})
        self.objects[path] = {"parts": upload["parts"], "multipart": True, "headers": {}}

    @staticmethod
    def part_digests(key: str, sizes: list[int]) -> list[bytes]:
        return [hashlib.md5(pattern(key, sum(sizes[:number]), size)).digest() for number, size in enumerate(sizes)]

    def mount(self, export: str) -> FileSystem:
        return FileSystem([nfs_port(len(self.nodes) - 1)], export)

    def write_file(self, export: str, path: str, *writes: Write) -> None:
        file_system = self.mount(export)
        for write in writes:
            file_system.write(path, write[1], pattern(*write))
        self.files.setdefault(export, {}).setdefault(path, []).extend(writes)

    def expect(self, command: str, reply: object) -> None:
        """The JSON reply to this command of dog must contain `reply`, now and later."""
        self.replies[command] = reply
        self.verify_replies()

    def keep(self, command: str, *keys: str) -> None:
        """The reply must stay as it is now: all of it, or these keys of each of its entries."""
        reply = self.programs.dog(command)
        require_same(f"{command} has a result", bool(reply), True)
        self.expect(command, [{key: entry[key] for key in keys} for entry in reply] if keys else reply)

    def verify_replies(self) -> None:
        for command, expected in self.replies.items():
            require_same(command, restrict(self.programs.dog(command), expected), expected)

    def verify_locks(self) -> None:
        locks = [lock["name"] for lock in self.programs.dog("vdi lock list") if lock["by"] == "operator"]
        require_same("the operator's locks", locks, self.stored["locked"])

    def verify_holders(self) -> None:
        for name, holder in self.holders.items():
            require_same(f"the holder of {name}", self.programs.dog(f"vdi lock show {name}")["holder"], holder)

    def verify_secondary(self) -> None:
        for vdis in self.mirrors.values():
            for name, vdi in vdis.items():
                found = self.programs.output(f"dog -a {HOST} -p {client_port(SECONDARY)} vdi read {name}")
                require_same(f"the mirror of {name}", found, content(vdi["size"], vdi["writes"]))

    def vdi_names(self) -> list[str]:
        return self.programs.output(f"dog -a {HOST} -p {client_port(0)} vdi list -q").decode().splitlines()

    def verify_vdis(self) -> None:
        automatic = (*self.schedules, *(f"mirror-{mirror}" for mirror in self.mirrors))  # they keep taking snapshots
        names = [name for name in self.vdi_names()
                 if name in self.vdis or not name.partition("@")[2].startswith(automatic)]
        require_same("the VDIs", sorted(names), sorted(self.vdis))
        for number, (name, vdi) in enumerate(self.vdis.items()):
            port = client_port(number % len(self.nodes))
            require_same(name, self.programs.output(f"dog -a {HOST} -p {port} vdi read '{name}'"),
                         content(vdi["size"], vdi["writes"]))

    def verify_redundancy(self) -> None:
        """Reading succeeds while one copy is good. This also fails if another one had to be repaired."""
        good: dict[str, object] = {"good": True, "damaged_blocks": 0, "restored_copies": 0, "lost_blocks": 0,
                                   "unchecked_objects": 0, "absent_copies": 0}
        for name in self.vdis:
            report = self.programs.run(f"dog -a {HOST} -p {client_port(0)} --json vdi check '{name}'").stdout
            require_same(f"vdi check {name}", restrict(json.loads(report), good), good)
        for node in self.programs.dog("node recovery")["nodes"]:
            require_same(f"repairs on {node['address']}", (node["repaired_blocks"], node["lost_blocks"]), (0, 0))

    def verify_objects(self) -> None:
        listed = [f"{bucket['Name']}/{entry['Key']}" for bucket in self.s3.list_buckets()["Buckets"]
                  for entry in self.s3.list_objects_v2(Bucket=bucket["Name"]).get("Contents", [])]
        require_same("the objects", sorted(listed), sorted(self.objects))
        for path, stored in self.objects.items():
            bucket, key = path.split("/", 1)
            reply = self.s3.get_object(Bucket=bucket, Key=key)
            require_same(path, reply["Body"].read(), pattern(key, 0, sum(stored["parts"])))
            digests = self.part_digests(key, stored["parts"])
            etag = digests[0].hex()
            if stored["multipart"]:
                etag = f"{hashlib.md5(b''.join(digests)).hexdigest()}-{len(digests)}"
            headers = stored["headers"] | {"ETag": f'"{etag}"'}
            require_same(f"the headers of {path}", {name: reply.get(name) for name in headers}, headers)
        for path, upload in self.uploads.items():
            bucket, key = path.split("/", 1)
            parts = self.s3.list_parts(Bucket=bucket, Key=key, UploadId=upload["id"])["Parts"]
            require_same(f"the parts of {path}", [part["Size"] for part in parts], upload["parts"])

    def verify_files(self) -> None:
        for export, files in self.files.items():
            file_system = self.mount(export)
            require_same(f"the tree of {export}", file_system.walk(), self.trees[export])
            for path, writes in files.items():
                size = max(offset + length for _, offset, length in writes)
                require_same(f"{export}{path}", file_system.read(path), content(size, writes))

    def verify(self, checks: Checks, when: str) -> None:
        steps: dict[str, Callable[[], None]] = {
            f"every byte of {len(self.vdis)} VDIs and snapshots": self.verify_vdis,
            "all copies and strips": self.verify_redundancy,
            f"every byte and header of {len(self.objects)} S3 objects": self.verify_objects,
            "every byte and attribute of the files": self.verify_files,
            "settings, attributes, ACLs and users": self.verify_replies,
            "locks": self.verify_locks}
        if not self.has_services:
            steps = {what: step for what, step in steps.items() if step not in (self.verify_objects, self.verify_files)}
        for what, step in steps.items():
            with checks.check(f"{when}: {what}"):
                step()
