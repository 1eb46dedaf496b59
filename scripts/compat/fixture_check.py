"""Opens fixtures of earlier releases with the current programs. See test-fixtures.sh."""
import argparse
import json
import os
import subprocess
import sys
from pathlib import Path

from clients import require_same
from fixture_model import Model
from nodes import Checks, Programs

FIXTURES = Path(__file__).parent.parent / "fixtures"


def restore_backups(m: Model) -> None:
    for backup in m.backups:
        m.programs.dog(backup["command"])
        m.vdis |= backup["vdis"]


def use_level_4_s3_features(m: Model) -> None:
    """An older release would ignore these settings, so they must be refused while a node can still go back to it."""
    bucket = {"Bucket": "level-4"}
    rule = {"Status": "Enabled", "Filter": {}, "Expiration": {"Days": 1}}
    policy = {"Effect": "Deny", "Principal": "*", "Action": "s3:PutObject", "Resource": "arn:aws:s3:::level-4/${*}"}
    expected = "accepted" if m.programs.dog("upgrade status")["level"] >= 4 else "needs format level 4"
    s3 = m.s3
    s3.create_bucket(**bucket)
    s3.put_bucket_versioning(**bucket, VersioningConfiguration={"Status": "Enabled"})
    requests: dict[str, dict[str, object]] = {
        "put_bucket_lifecycle_configuration": {"LifecycleConfiguration": {"Rules": [rule]}},
        "put_object_lock_configuration": {"ObjectLockConfiguration": {"ObjectLockEnabled": "Enabled"}},
        "create_bucket": {"ObjectLockEnabledForBucket": True},
        "put_bucket_policy": {"Policy": json.dumps({"Statement": policy})},
    }
    for name, arguments in requests.items():
        outcome = "accepted"
        try:
            getattr(s3, name)(**bucket, **arguments)
        except s3.exceptions.ClientError as error:
            outcome = str(error)
        require_same(f"'{expected}' in the outcome of {name} ({outcome})", expected in outcome, True)
    s3.delete_bucket(**bucket)


def finalize(m: Model) -> None:
    status = m.programs.dog("upgrade status")
    require_same("the level before finalize", status["level"], m.stored["level"])
    m.programs.dog("upgrade finalize")
    require_same("the level", m.programs.dog("upgrade status")["level"], status["next_level"] or status["level"])


def write_everywhere(m: Model) -> None:
    for name in [name for name in m.vdis if "@" not in name and name not in m.stored["locked"]]:
        m.write(name, ("after the upgrade", 3072, 2048), ("after the upgrade", m.vdis[name]["size"] - 512, 512))
    m.snapshot("copies", "upgraded")
    m.write("copies", ("after the snapshot", 0, 1024))
    for bucket in {path.split("/")[0] for path in m.objects}:
        m.put(f"{bucket}/after the upgrade", 100_000)
    for path in list(m.uploads):
        m.complete_upload(path)
    for export, files in m.files.items():
        for path in files:
            m.write_file(export, path, ("after the upgrade", 50, 5000))


def check_fixture(checks: Checks, name: str, m: Model) -> None:
    m.open()
    m.verify_holders()
    m.verify(checks, f"{name}, as stored")
    restore_backups(m)
    if m.objects:
        use_level_4_s3_features(m)
    finalize(m)
    if m.objects:
        use_level_4_s3_features(m)
    write_everywhere(m)
    m.stop()
    m.open()
    m.verify(checks, f"{name}, upgraded")
    m.stop()


def matching(names: list[str], selection: str) -> list[str]:
    """The fixtures that a list of releases and names selects."""
    found = []
    for word in filter(None, selection.split(",")):
        matches = [name for name in names if word in (name, *name.split("/"))]
        if not matches:
            raise ValueError(f"no fixture is called '{word}'; there are {', '.join(names)}")
        found += matches
    return found


def selected(only: str, without: str) -> list[str]:
    names = sorted(f"{path.parent.name}/{path.name.removesuffix('.tar.xz')}" for path in FIXTURES.glob("*/*.tar.xz")
                   if path.parent.name != "1739b1e")  # test-migrate.sh opens those
    return sorted(set(matching(names, only) or names) - set(matching(names, without)))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binaries", type=Path)
    parser.add_argument("work", type=Path)
    parser.add_argument("--only", default="")
    parser.add_argument("--except", dest="without", default="")
    arguments = parser.parse_args()
    try:
        names = selected(arguments.only, arguments.without)
    except ValueError as error:
        print(f"error: {error}", file=sys.stderr)
        return os.EX_USAGE
    checks = Checks()
    for name in names:
        archive = FIXTURES / f"{name}.tar.xz"
        with (Programs(arguments.binaries, arguments.work / name) as programs,
              checks.check(f"{name}: opens, restores its backups, is finalized, takes writes and restarts")):
            subprocess.run(["tar", "--extract", "--no-same-owner", "--file", archive, "-C", programs.work], check=True)
            check_fixture(checks, name, Model(programs, json.loads((programs.work / "model.json").read_text())))
    return checks.summary()


if __name__ == "__main__":
    sys.exit(main())
