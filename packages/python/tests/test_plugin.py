import re

from support import TIMEOUT

from gregor.pytest_plugin import _tail


def test_markers(pytester):
    pytester.makepyfile("""
        import pytest
        pytestmark = pytest.mark.gregor(nodes=3, registry=True)

        @pytest.mark.gregor(nodes=1)
        def test_the_closest_value_wins(gregor):
            assert "," not in gregor.bootstrap_servers and gregor.registry_url

        @pytest.mark.gregor(3)
        def test_positional(gregor): ...

        @pytest.mark.gregor(brokers=3)
        def test_unknown(gregor): ...

        @pytest.mark.gregor(settings={"num.partitions": "many"})
        def test_setting(gregor): ...
    """)
    result = pytester.runpytest_subprocess("--strict-markers", "-rP", timeout=TIMEOUT)
    result.assert_outcomes(passed=1, errors=3)
    result.stdout.fnmatch_lines(["*nodes=3, not (3,)", "gregor did not start:*'brokers'*", "*num.partitions*many*"])
    result.stdout.no_fnmatch_line("*gregor log*")
    assert result.errlines == []


def test_failed_tests_show_the_log(pytester):
    pytester.makepyfile("""
        import pytest
        from gregor import Cluster

        def log(cluster, name):
            cluster.create_topic(name)
            cluster.node(1).stop()  # flushes the log, and nothing is added later

        @pytest.fixture(scope="module")
        def shared():
            with Cluster() as cluster:
                yield cluster

        @pytest.fixture
        def bad_setup(gregor):
            log(gregor, "topic_setup")
            assert False

        @pytest.fixture
        def bad_teardown(gregor):
            yield
            log(gregor, "topic_teardown")
            assert False

        def test_setup(bad_setup): ...
        def test_teardown(bad_teardown): ...

        def test_fresh(gregor):
            log(gregor, "topic_fresh")
            assert False

        def test_inline():
            with Cluster() as cluster:
                log(cluster, "topic_inline")
                assert False

        def test_passes(shared):
            shared.create_topic("topic_earlier")
            shared.restart()

        def test_shared(shared):
            log(shared, "topic_shared")
            assert False

        def test_quiet(shared):
            assert False

        def test_unrelated():
            assert False
    """)
    result = pytester.runpytest_subprocess("-rP", "--tb=short", timeout=2 * TIMEOUT)
    result.assert_outcomes(passed=2, failed=5, errors=2)
    parts = re.split(r"(?m)^_+ .*test_(\w+) _+$", str(result.stdout))
    logs = {name: text.partition("gregor log")[2] for name, text in zip(parts[1::2], parts[2::2])}
    for name in ("setup", "teardown", "fresh", "inline"):
        assert set(re.findall(r"topic_([a-z]+)", logs[name])) == {name}
    assert "topic_shared" in logs["shared"]
    assert logs["shared"].count("topic_earlier") < logs["quiet"].count("topic_earlier")
    assert logs["unrelated"] == ""
    assert "passes" not in logs


def test_a_long_log_is_truncated():
    assert _tail(b"old\n" * 5 + b"\xff\n" * 200) == "(5 earlier lines are omitted)\n" + "\ufffd\n" * 200


def test_parallel_workers(pytester):
    pytester.makepyfile("""
        import glob, pathlib, time

        def test_all_at_once(gregor, worker_id):
            gregor.create_topic("same-name")
            pathlib.Path(gregor.bootstrap_servers + ".up").touch(exist_ok=False)
            while len(glob.glob("*.up")) < 3:
                time.sleep(0.05)
            assert worker_id != "gw0"
    """)
    result = pytester.runpytest_subprocess("-n3", "--dist=each", timeout=2 * TIMEOUT)
    result.assert_outcomes(passed=2, failed=1)
    assert str(result.stdout).count("gregor log of") == 1
