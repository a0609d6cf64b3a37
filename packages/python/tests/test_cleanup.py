import os
import signal
import subprocess
import sys
from pathlib import Path

import pytest
from support import TIMEOUT, leftovers, wait_until


@pytest.fixture(autouse=True)
def importable_support(monkeypatch):
    monkeypatch.setenv("PYTHONPATH", str(Path(__file__).parent))


@pytest.mark.parametrize("kill", [os.kill, os.killpg])
def test_nothing_outlives_a_killed_run(pytester, scratch, kill):
    pytester.makepyfile("""
        import os, pathlib, pytest

        @pytest.mark.gregor(nodes=3)
        def test_hangs(gregor):
            child = os.fork()  # keeps the launcher's input open
            if child:
                pathlib.Path(f"{child}.child").touch()
            os.read(0, 1)
            os._exit(0)
    """)
    with subprocess.Popen([sys.executable, "-m", "pytest", "-s"], stdin=subprocess.PIPE, start_new_session=True) as run:
        [child] = wait_until(lambda: [int(path.stem) for path in pytester.path.glob("*.child")])
        assert len(leftovers(scratch)) >= 7  # pytest, its child, the launcher, three nodes and the directory
        kill(run.pid, signal.SIGKILL)
        want = [child] if kill is os.kill else []
        wait_until(lambda: leftovers(scratch) == want)
        assert leftovers(scratch) == want


def test_children_neither_close_the_cluster_nor_delay_its_end(pytester):
    script = pytester.makepyfile("""
        import multiprocessing, os, sys, time
        import pytest
        from gregor import Cluster, GregorError

        if __name__ == "__main__":
            with Cluster() as cluster:
                child = os.fork()
                if child == 0:
                    with pytest.raises(GregorError, match="only process"):
                        cluster.restart()
                    sys.exit()  # leaves the with statement
                assert os.waitpid(child, 0) == (child, 0)
                contexts = map(multiprocessing.get_context, multiprocessing.get_all_start_methods())
                children = [context.Process(target=time.sleep, args=[600], daemon=True) for context in contexts]
                for child in children:
                    child.start()
                cluster.create_topic("t")
            assert cluster._launcher._process.returncode == 0  # not killed after a timeout
            assert all(child.is_alive() for child in children)
    """)
    assert pytester.run(sys.executable, script, timeout=TIMEOUT).ret == 0


def test_a_cluster_that_is_not_closed_ends_with_the_program(pytester):
    program = "import gregor, support; support.write(gregor.Cluster(topics=['t']).bootstrap_servers, b'x')"
    assert pytester.run(sys.executable, "-c", program, timeout=TIMEOUT).ret == 0


def test_many_tests_leak_nothing(pytester):
    count = 200 if os.environ.get("LONG") else 20
    pytester.makepyfile(f"""
        import os, pathlib, pytest
        from support import leftovers, read_first, wait_until, write

        def usage():
            scratch = pathlib.Path(os.environ["TMPDIR"])
            return leftovers(scratch), len(os.listdir("/proc/self/fd")), len(os.listdir("/proc/self/task"))

        @pytest.fixture(autouse=True)
        def no_leak():
            before = usage()
            yield
            assert os.listdir(os.environ["TMPDIR"]) == []
            with pytest.raises(ChildProcessError):
                os.waitpid(-1, os.WNOHANG)
            wait_until(lambda: usage() == before)
            assert usage() == before

        @pytest.mark.gregor(topics=["t"])
        @pytest.mark.parametrize("i", range({count}))
        def test_fresh(gregor, i):
            write(gregor.bootstrap_servers, b"%d" % i)
            assert read_first(gregor.bootstrap_servers) == b"%d" % i
    """)
    pytester.runpytest_subprocess("-x", "-Werror", timeout=count * 20).assert_outcomes(passed=count)
