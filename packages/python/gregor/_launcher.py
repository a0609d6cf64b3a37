"""The client of gregor launch, which owns the nodes, their ports and their files."""

import io
import json
import os
import subprocess
import threading
from collections.abc import Mapping
from contextlib import suppress
from typing import Any, cast

from ._binary import cannot_run, find_binary
from ._error import GregorError

_EXIT_TIMEOUT_SECONDS = 90  # longer than the launcher's own limit for a request


class Launcher:
    """A process that responds to each line of JSON with one line of JSON."""

    def __init__(self) -> None:
        self._binary = find_binary()
        try:
            # In its own process group, the cluster survives Ctrl+C in a debugger. It still ends with this process.
            self._process = subprocess.Popen(
                [self._binary, "launch"],
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=subprocess.STDOUT,
                start_new_session=True,
                creationflags=getattr(subprocess, "CREATE_NEW_PROCESS_GROUP", 0),
            )
        except OSError as error:
            raise cannot_run(self._binary, error) from None
        self._requests = cast(io.BufferedWriter, self._process.stdin)
        self._responses = cast(io.BufferedReader, self._process.stdout)
        self._owner = os.getpid()  # checked before the lock, which a forked child may have inherited locked
        self._lock = threading.Lock()  # guards the pipes and _pending
        self._pending = False  # a response has not been read; stays set if the request is interrupted

    def request(self, action: str, **fields: object) -> dict[str, Any]:
        """Send the fields that are not None, and return the response."""
        if os.getpid() != self._owner:
            raise GregorError(f"only process {self._owner}, which started the cluster, can control it")
        request = json.dumps({"action": action, **{k: v for k, v in fields.items() if v is not None}}, default=_encode)
        with self._lock:
            if self._requests.closed:
                raise GregorError("the cluster is closed")
            if self._pending:
                raise GregorError("an earlier call was interrupted, so the cluster's state is unknown; start a new one")
            self._pending = True
            self._send(request)
            response = self._receive()
            self._pending = False
        if "error" in response:
            raise GregorError(response["error"])
        return response

    def close(self) -> None:
        """Wait until the nodes and their files are gone. In a forked child, do nothing."""
        if os.getpid() != self._owner:
            return
        with self._lock:
            if self._responses.closed:
                return
            with self._responses:
                if self._pending and os.name == "posix":
                    self._process.terminate()  # cancels the interrupted request; the launcher still cleans up
                self._exit()
                if self._process.returncode == 1 and not self._pending and self._responses.peek():
                    raise GregorError(self._receive().get("error"))

    def _send(self, line: str) -> None:
        with suppress(OSError):  # _receive reports why the launcher ended
            self._requests.write(line.encode() + b"\n")
            self._requests.flush()

    def _receive(self) -> dict[str, Any]:
        line = self._responses.readline()
        with suppress(ValueError):
            response = json.loads(line)
            if isinstance(response, dict):
                return response
        self._exit()
        output = (line + self._responses.read1()).decode(errors="replace").strip() or "no output"
        raise GregorError(f"{self._binary} launch ended with status {self._process.returncode}: {output}")

    def _exit(self) -> None:
        if not self._requests.closed:
            self._send('{"action":"exit"}')  # closing is not enough, because a forked child may hold the pipe
            with suppress(OSError):
                self._requests.close()
        try:
            self._process.wait(_EXIT_TIMEOUT_SECONDS)
        except subprocess.TimeoutExpired:
            self._process.kill()
            self._process.wait()


def _encode(value: object) -> object:
    if isinstance(value, Mapping):
        return dict(value)
    raise TypeError(f"{value!r} is not a string, number, boolean, list or mapping")
