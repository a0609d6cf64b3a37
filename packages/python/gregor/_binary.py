"""Finds the binary that was installed with this package."""

import csv
import os
from pathlib import Path

from ._error import GregorError


def find_binary() -> str:
    """Return GREGOR_BINARY, or else the wheel's binary. A gregor on the PATH could be another version."""
    if os.environ.get("GREGOR_BINARY"):
        return os.environ["GREGOR_BINARY"]
    site = Path(__file__).parent.parent
    for record in site.glob("gregor_kafka-*.dist-info/RECORD"):
        for recorded, _, size in filter(None, csv.reader(record.read_text(encoding="utf-8").splitlines())):
            path = Path(recorded)
            if path.name not in ("gregor", "gregor.exe"):
                continue
            # pip install --target moves the scripts directory next to the module after it has recorded the path.
            # Another program may be at the recorded path then, so the size must match.
            for binary in (site / path.parent.name / path.name, site / path):
                if binary.is_file() and size in ("", str(binary.stat().st_size)):
                    return str(binary.resolve())
    raise GregorError(
        f"the gregor binary of the package in {site} is missing or was replaced; "
        "reinstall the wheel (with --target, add --upgrade), or set GREGOR_BINARY"
    )


def cannot_run(binary: str, cause: OSError) -> GregorError:
    source = "GREGOR_BINARY names a gregor binary" if os.environ.get("GREGOR_BINARY") else "the wheel is"
    return GregorError(f"cannot run {binary}: {cause.strerror}; check that {source} for this platform")
