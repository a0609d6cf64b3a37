"""python -m gregor runs the gregor command, also when its directory is not on the PATH."""

import os
import signal
import subprocess
import sys

from ._binary import cannot_run, find_binary
from ._error import GregorError


def main() -> None:
    command = [find_binary(), *sys.argv[1:]]
    try:
        if sys.platform == "win32":
            # Windows has no exec. Its console sends Ctrl+C to gregor too, so wait for gregor's shutdown.
            signal.signal(signal.SIGINT, lambda *_: None)
            sys.exit(subprocess.call(command))
        else:
            signal.signal(signal.SIGPIPE, signal.SIG_DFL)  # Python ignores it, which gregor would inherit
            os.execvp(command[0], command)
    except OSError as error:
        raise cannot_run(command[0], error) from None


if __name__ == "__main__":
    try:
        main()
    except GregorError as failure:
        sys.exit(f"gregor: {failure}")
