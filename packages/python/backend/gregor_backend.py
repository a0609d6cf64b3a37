"""The build backend (PEP 517) for a git URL or an sdist. It compiles gregor with the machine's Go.

The release tool writes the published wheels, in the same layout.
"""

from __future__ import annotations

import base64
import hashlib
import os
import platform
import shutil
import struct
import subprocess
import sys
import sysconfig
import tempfile
import zipfile
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
PACKAGE = ROOT / "packages" / "python"
ENTRY_POINTS = "[pytest11]\ngregor = gregor.pytest_plugin\n"
LC_BUILD_VERSION = 0x32


class UnsupportedOperation(Exception):
    """Tells a frontend to build the wheel directly."""


def build_sdist(sdist_directory: str, config_settings: object = None) -> str:
    raise UnsupportedOperation("build the sdist with: make release RELEASE_FLAGS='-only sdist'")


def prepare_metadata_for_build_wheel(metadata_directory: str, config_settings: object = None) -> str:
    """Let a resolver read the metadata without a compilation."""
    version = _version()
    info = Path(metadata_directory, f"gregor_kafka-{version}.dist-info")
    info.mkdir()
    (info / "METADATA").write_bytes(_metadata(version))
    (info / "entry_points.txt").write_text(ENTRY_POINTS)
    return info.name


def build_wheel(wheel_directory: str, config_settings: object = None, metadata_directory: str | None = None) -> str:
    version = _version()
    prefix = f"gregor_kafka-{version}"
    executable = "gregor.exe" if sys.platform == "win32" else "gregor"
    script, info = f"{prefix}.data/scripts/{executable}", f"{prefix}.dist-info"

    files = {f"gregor/{p.name}": p.read_bytes() for p in sorted((PACKAGE / "gregor").iterdir()) if p.is_file()}
    files[script] = _compile(executable)
    tag = f"py3-none-{_platform_tag(files[script])}"
    files[f"{info}/licenses/LICENSE"] = (ROOT / "LICENSE").read_bytes()
    files[f"{info}/METADATA"] = _metadata(version)
    files[f"{info}/entry_points.txt"] = ENTRY_POINTS.encode()
    files[f"{info}/WHEEL"] = f"Wheel-Version: 1.0\nGenerator: gregor\nRoot-Is-Purelib: false\nTag: {tag}\n".encode()
    record = "".join(f"{name},sha256={_digest(data)},{len(data)}\n" for name, data in files.items())
    files[f"{info}/RECORD"] = f"{record}{info}/RECORD,,\n".encode()

    wheel = Path(wheel_directory, f"{prefix}-{tag}.whl")
    with zipfile.ZipFile(wheel, "w") as archive:
        for name, data in files.items():
            entry = zipfile.ZipInfo(name)
            entry.external_attr = (0o100755 if name == script else 0o100644) << 16
            archive.writestr(entry, data, zipfile.ZIP_DEFLATED, compresslevel=1)
    return wheel.name


def _compile(executable: str) -> bytes:
    go = shutil.which("go")
    if go is None:
        sys.exit(
            "gregor is compiled when it is installed from its source, but there is no go command on the PATH. "
            "Install Go 1.27 or later from https://go.dev/dl/, or install a wheel of gregor-kafka."
        )
    flags = ["-ldflags=-s"]
    stamp = ROOT / "VERSION"  # only in an sdist, which has no git history
    if stamp.exists():
        variable = "github.com/gregor-kafka/gregor/internal/buildinfo.version"
        flags = ["-buildvcs=false", f"-ldflags=-s -X {variable}={stamp.read_text().strip()}"]
    # The user's own project may have set a workspace or another target platform.
    environment = {**os.environ, "CGO_ENABLED": "0", "GOWORK": "off", "GOOS": "", "GOARCH": ""}
    with tempfile.TemporaryDirectory() as directory:
        binary = Path(directory, executable)
        command = [go, "build", "-trimpath", *flags, "-o", str(binary), "./cmd/gregor"]
        if subprocess.run(command, cwd=ROOT, env=environment, check=False).returncode != 0:
            sys.exit("gregor did not compile; it needs Go 1.27 or later, and access to a Go module proxy.")
        return binary.read_bytes()


def _version() -> str:
    """Return the version of an sdist or a release's tag. Other commits differ in the local part, so that pip updates."""
    sdist = ROOT / "PKG-INFO"
    if sdist.exists():
        lines = sdist.read_text(encoding="utf-8").splitlines()
        return next(line.split()[1] for line in lines if line.startswith("Version: "))
    for tag in _git("tag", "--points-at", "HEAD", "--list", "v*").split():
        if tag[1:].replace(".", "").isdigit():
            return tag[1:]
    release = (ROOT / "internal" / "buildinfo" / "release.txt").read_text().strip()
    commit = _git("rev-parse", "--short=12", "HEAD")
    return f"{release}.0.dev0+git{commit}" if commit else f"{release}.0.dev0"


def _git(*arguments: str) -> str:
    if not (ROOT / ".git").exists() or shutil.which("git") is None:
        return ""
    return subprocess.run(["git", *arguments], cwd=ROOT, capture_output=True, text=True, check=False).stdout.strip()


def _metadata(version: str) -> bytes:
    return (PACKAGE / "METADATA.in").read_text(encoding="utf-8").replace("@VERSION@", version).encode()


def _platform_tag(binary: bytes) -> str:
    if sys.platform == "darwin":  # Python's own name has the version of macOS that Python needs
        return f"macosx_{_oldest_macos(binary)}_0_{platform.machine()}"
    return sysconfig.get_platform().replace("-", "_").replace(".", "_")


def _oldest_macos(binary: bytes) -> int:
    """Return the major version of macOS that the linker has recorded as a 64-bit executable's minimum."""
    (commands,) = struct.unpack_from("<I", binary, 16)
    offset = 32  # the size of the Mach-O header
    for _ in range(commands):
        command, size, _platform, minimum = struct.unpack_from("<4I", binary, offset)
        if command == LC_BUILD_VERSION:
            return int(minimum >> 16)
        offset += size
    sys.exit("the compiled gregor does not name the version of macOS that it needs.")


def _digest(data: bytes) -> str:
    return base64.urlsafe_b64encode(hashlib.sha256(data).digest()).rstrip(b"=").decode()
