"""Calls sheepdog-csi as Kubernetes does. Requests and replies have the fields of apps/csi/protocol/csi.proto."""
import importlib
import subprocess
import sys
from pathlib import Path
from typing import Any

import grpc

from local_cluster import BINARIES, TIMEOUT_S

sys.path.append(str(BINARIES.parent / "csi"))
PROTOCOL = importlib.import_module("csi_pb2")
METHODS = {method.name: method for service in PROTOCOL.DESCRIPTOR.services_by_name.values()
           for method in service.methods}
MIB = 1 << 20


def capability(kind: str = "ext4", mode: str = "SINGLE_NODE_MULTI_WRITER") -> dict[str, Any]:
    access = {"block": {}} if kind == "block" else {"mount": {"fs_type": kind}}
    return {**access, "access_mode": {"mode": mode}}


class Refused(Exception):
    """Its text begins with the status code."""


class Plugin:
    """`plugin.DeleteVolume(volume_id="x")` makes that call, and waits until the plugin listens."""

    def __init__(self, target: str) -> None:
        self.target = target

    def __getattr__(self, name: str) -> Any:
        if name not in METHODS:
            raise AttributeError(name)
        return lambda **fields: self.call(name, fields)

    def call(self, name: str, fields: dict[str, Any]) -> Any:
        method = METHODS[name]
        request = getattr(PROTOCOL, method.input_type.name)(**fields).SerializeToString()
        options = [("grpc.enable_http_proxy", 0), ("grpc.initial_reconnect_backoff_ms", 100),
                   ("grpc.max_reconnect_backoff_ms", 500), ("grpc.use_local_subchannel_pool", 1)]
        with grpc.insecure_channel(self.target, options) as channel:
            try:
                reply = channel.unary_unary(f"/{method.containing_service.full_name}/{name}")(
                    request, timeout=2 * TIMEOUT_S, wait_for_ready=True)
            except grpc.RpcError as error:
                raise Refused(f"{error.code().name}: {error.details()}") from None
        return getattr(PROTOCOL, method.output_type.name).FromString(reply)

    def create(self, name: str, mib: int = 16, source: str = "", access: dict[str, Any] | None = None,
               **parameters: str) -> str:
        origin = {"snapshot": {"snapshot_id": source}} if "@" in source else {"volume": {"volume_id": source}}
        reply = self.CreateVolume(name=name, capacity_range={"required_bytes": mib * MIB},
                                  volume_capabilities=[access or capability()],
                                  volume_content_source=origin if source else None,
                                  parameters={key.replace("_", "-"): value for key, value in parameters.items()})
        return str(reply.volume.volume_id)

    def snapshot(self, name: str, volume: str) -> str:
        return str(self.CreateSnapshot(name=name, source_volume_id=volume).snapshot.snapshot_id)

    def attach(self, volume: str, node: str, access: dict[str, Any] | None = None) -> None:
        self.ControllerPublishVolume(volume_id=volume, node_id=f"csi~{node}", volume_capability=access or capability())

    def detach(self, volume: str, node: str) -> None:
        self.ControllerUnpublishVolume(volume_id=volume, node_id=f"csi~{node}")


class Controller(Plugin):
    """A controller on this machine."""

    def __init__(self, socket: Path, *options: object) -> None:
        super().__init__(f"unix:{socket}")
        self.socket = socket
        self.command = list(map(str, [BINARIES / "sheepdog-csi", "--controller", "--endpoint", socket, *options]))
        self.process = self.start()

    def start(self) -> subprocess.Popen[bytes]:
        with self.socket.with_suffix(".log").open("ab") as log:
            self.process = subprocess.Popen(self.command, stdin=subprocess.DEVNULL, stderr=log)
        return self.process

    def close(self) -> None:
        self.process.kill()
        self.process.wait()
