"""The log of a cluster."""

from collections.abc import Callable
from pathlib import Path

# Each is called with the log of every new cluster. The pytest plugin adds itself.
observers: list[Callable[[Log], None]] = []


class Log:
    """The launcher's log file, and a copy of it once the cluster is closed."""

    def __init__(self, path: str, bootstrap_servers: str) -> None:
        self.bootstrap_servers = bootstrap_servers
        self._path = Path(path)
        self._copy: bytes | None = None

    @property
    def closed(self) -> bool:
        return self._copy is not None

    def size(self) -> int:
        try:
            return self._path.stat().st_size
        except OSError:
            return 0

    def read(self) -> bytes:
        try:
            return self._path.read_bytes() if self._copy is None else self._copy
        except OSError as error:  # must not hide the failure of a test, or prevent the cleanup
            return self._copy or f"cannot read the log: {error}\n".encode()

    def close(self) -> None:
        self._copy = self.read()
