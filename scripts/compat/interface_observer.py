"""Turns what programs print and serve into entries of the interface list. Prose and measured values are left out."""
import http.client
import json
import re
from collections.abc import Iterator

from nodes import HOST, TIMEOUT_S, Programs

USAGE = 64
# JSON keys and metric labels whose values are enumerations.
ENUMERATED = {"action", "direction", "format", "found", "level", "op", "policy", "redundancy", "role", "service",
              "state", "status"}
# The codes that the situations cause. Other findings come and go with timing and with the machine.
CAUSED_CODES = {"RUNNING", "NOT_FORMATTED", "NODE_DOWN", "FEW_COPIES"}
# Sizes that the situations use. Other numbers in a table depend on the run.
KNOWN_NUMBERS = {str(megabytes << 20) for megabytes in (12, 20, 28)}


def json_shape(value: object, path: str = "", key: str = "") -> Iterator[str]:
    if isinstance(value, dict):
        if "code" in value:
            if value["code"] not in CAUSED_CODES:
                return
            yield " ".join([f"{path}.code =", *(value[name] for name in ("code", "severity") if name in value)])
        yield f"{path or '.'} object"
        for name, inner in value.items():
            yield from json_shape(inner, f"{path}.{name}", name)
    elif isinstance(value, list):
        yield f"{path or '.'} array"
        for inner in value:
            yield from json_shape(inner, f"{path}[]", key)
    elif isinstance(value, str):
        yield f"{path} string"
        if key in ENUMERATED:
            yield f"{path} = {value}"
    else:
        yield f"{path} {'null' if value is None else 'boolean' if isinstance(value, bool) else 'number'}"


def json_documents(text: str) -> Iterator[object]:
    """The JSON documents at the beginning of `text`."""
    while text := text.lstrip():
        try:
            document, end = json.JSONDecoder().raw_decode(text)
        except json.JSONDecodeError:
            return
        yield document
        text = text[end:]


def cell_shape(cell: str) -> str:
    if cell in KNOWN_NUMBERS:
        return cell
    cell = re.sub(r"^/.*", "PATH", cell)
    cell = re.sub(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ", "TIME", cell)
    cell = re.sub(r"\d+(\.\d+){3}:\d+", "ADDRESS", cell)
    # A hexadecimal identifier may consist of digits only, so both count as N.
    return re.sub(r"\b(?:[0-9a-f]{6,}|\d+(\.\d+)?)\b", "N", cell) or "EMPTY"


class Observer:
    def __init__(self, programs: Programs, entries: set[str]) -> None:
        self.programs, self.entries = programs, entries
        self.state = ""  # of the cluster; part of each entry

    def note(self, kind: str, subject: str, fact: object) -> None:
        self.entries.add(f"{kind} [{self.state}] {subject} -> {fact}")

    def note_json(self, subject: str, text: str) -> None:
        for document in json_documents(text):
            for fact in json_shape(document):
                self.note("json", subject, fact)

    def exits(self, command: str, misuse: bool = False, **variables: str) -> None:
        """Records the exit code. A usage error means that the release lacks the feature, unless `misuse` is set."""
        if not (self.programs.binaries / command.split()[0]).exists():
            return
        code = self.programs.run(command, b"", **variables).returncode
        if misuse or code != USAGE:
            self.note("exit", " ".join([*(f"{name}={value}" for name, value in variables.items()), command]), code)

    def dog(self, *commands: str, stdin: bytes = b"", misuse: bool = False) -> None:
        """Records the exit code and JSON output of each command."""
        for command in commands:
            result = self.programs.run(f"dog -a {HOST} -p 7000 --json {command}", stdin)
            if misuse or result.returncode != USAGE:
                self.note("exit", f"dog {command}", result.returncode)
                self.note_json(f"dog {command}", result.stdout.decode(errors="replace"))
                self.note_json(f"dog {command} (stderr)", result.stderr.decode(errors="replace"))

    def tables(self, *commands: str) -> None:
        """Also records the columns of `-o plain`. A row is known by its first column."""
        self.dog(*commands)
        for command in commands:
            for line in self.programs.run(f"dog -a {HOST} -p 7000 -o plain {command}").stdout.decode().splitlines():
                first, *others = map(cell_shape, line.split("\t"))
                for column, cell in enumerate(others, 2):
                    self.note("plain", f"dog {command}", f"row {first}, column {column}: {cell}")

    def route(self, server: str, port: int, path: str, method: str = "GET") -> None:
        subject = f"{server} {method} {path}"
        connection = http.client.HTTPConnection(HOST, port, timeout=TIMEOUT_S)
        connection.request(method, path)
        response = connection.getresponse()
        content_type = response.getheader("content-type", "").split(";")[0]
        self.note("route", subject, f"{response.status} {content_type}")
        if content_type == "text/event-stream":
            self.note_events(subject, response)
        elif content_type == "application/json":
            self.note_json(subject, response.read().decode())
        elif path == "/metrics":
            self.note_metrics(server, response.read().decode())
        connection.close()

    def note_events(self, subject: str, response: http.client.HTTPResponse) -> None:
        seen = 0
        while seen < 2 and (line := response.readline().decode()):
            if line.startswith("event: "):
                self.note("route", subject, line.strip())
                seen += 1

    def note_metrics(self, server: str, text: str) -> None:
        for name, kind in re.findall(r"^# TYPE (\w+) (\w+)", text, re.MULTILINE):
            self.entries.add(f"metric {server} {name} {kind}")
        for name, labels in re.findall(r"^(\w+)\{(.*)\}", text, re.MULTILINE):
            for label, value in re.findall(r'(\w+)="((?:[^"\\]|\\.)*)"', labels):
                self.entries.add(f"metric {server} {name} label {label}" + (f"={value}" if label in ENUMERATED else ""))
