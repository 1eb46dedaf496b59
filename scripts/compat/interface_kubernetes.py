"""The interface of the CSI driver and its Helm chart. It is read from the source, so it needs neither gRPC nor Helm."""
import json
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

# A new release brings newer sidecars, and may ask for other resources.
CHANGING_DEFAULTS = ("sidecars.", "sheep.resources.")


def driver_flags(csi: Path) -> Iterator[str]:
    yield "command sheepdog-csi"
    main = (csi / "main.cpp").read_text()
    if "app.version(" in main:
        yield "flag sheepdog-csi --version"
    for names in re.findall(r'\bapp\.(?:option|flag)\("([^"]+)"', main):
        yield from (f"flag sheepdog-csi {name}" for name in names.split(","))


def driver_names(csi: Path) -> Iterator[str]:
    """What Kubernetes stores in its objects, or passes to the driver."""
    def found(file: str, pattern: str) -> list[Any]:
        return re.findall(pattern, (csi / file).read_text(), re.DOTALL)

    yield from (f"variable sheepdog-csi {name}" for name in found("main.cpp", r'getenv\("(\w+)"\)'))
    yield from (f"csi driver {name}" for name in found("services.cpp", r'info\.set_name\("(.+?)"\)'))
    yield from (f"csi call {name}" for name in found("services.cpp", r'routes\.(?:add|method)(?:<[\w:]+>)?\("(\w+)"'))
    yield from (f"csi {kind} {text}" for kind, text in found("names.hpp", r'(\w+_prefix) = "(.+?)"'))
    yield from (f"csi fstype {name}" for name in found("protocol/fields.cpp", r'file_system != "(\w+)"'))
    for body in found("controller/parameters.cpp", r"Parameters read_parameters\(.*?\n}"):
        for compared, listed in re.findall(r'key == "([\w-]+)"|\{"([\w-]+)", &', body):
            yield f"csi StorageClass parameter {compared or listed}"
    # The other classes take only the parameters that Kubernetes adds.
    others = [kind for file in ("snapshots", "create_volume")
              for kind in found(f"controller/{file}.cpp", r'expect_no_parameters\([^;]*?"(\w+)"')]
    for prefix in found("controller/parameters.cpp", r'key\.starts_with\("(.+?)"\)'):
        yield from (f"csi {kind} parameter {prefix}*" for kind in ("StorageClass", *others))


def schema_values(schema: dict[str, Any], definitions: dict[str, Any], path: str = "") -> Iterator[tuple[str, str]]:
    """The path of each value, with each type or word that it may have. `*` is a key of the user's choice."""
    if "$ref" in schema:
        schema = definitions[schema["$ref"].rpartition("/")[2]]
    types = schema.get("type", [])
    yield from ((path, kind) for kind in ([types] if isinstance(types, str) else types))
    yield from ((path, f"= {word}") for word in schema.get("enum", []))
    children = {name: {"type": "string"} for name in schema.get("propertyNames", {}).get("enum", [])}
    children |= schema.get("properties", {})
    if others := schema.get("additionalProperties"):
        children["*"] = others
    for name, child in children.items():
        yield from schema_values(child, definitions, f"{path}.{name}".lstrip("."))


def is_used(path: str, templates: str) -> bool:
    """The schema can accept a value that no template reads any more."""
    first, _, rest = path.partition(".")
    if first == "sidecars" and "get $.Values.sidecars $name" in templates and f'"{rest}"' in templates:
        return True
    name = "$class." + rest[2:] if path.startswith("storageClasses.*.") else f".Values.{path}"
    return re.search(re.escape(name.removesuffix(".*")) + r"\b", templates) is not None


def default_values(text: str) -> Iterator[tuple[str, str]]:
    """The settings of values.yaml, which has one on each line and indents by two spaces."""
    parents: list[str] = []
    for indent, key, value in re.findall(r"^( *)(\w+): ?(.*)", text, re.MULTILINE):
        parents[len(indent) // 2:] = [key]
        if value:
            yield ".".join(parents), value


def chart_values(chart: Path) -> Iterator[str]:
    schema = json.loads((chart / "values.schema.json").read_text())
    templates = "".join(path.read_text() for path in sorted(chart.glob("templates/*")) if path.name != "NOTES.txt")
    for path, fact in schema_values(schema, schema["definitions"]):
        if is_used(path, templates):
            yield f"chart value {path} {fact}"
    for path, value in default_values((chart / "values.yaml").read_text()):
        if not path.startswith(CHANGING_DEFAULTS):
            yield f"chart default {path} {value}"


def kubernetes(source: Path) -> set[str]:
    csi = source / "apps/csi"
    return {*driver_flags(csi), *driver_names(csi), *chart_values(csi / "chart")} if csi.exists() else set()
