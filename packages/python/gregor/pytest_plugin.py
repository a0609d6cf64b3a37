"""The gregor fixture and marker, and the brokers' log in the report of a failed test."""

from collections.abc import Generator, Iterator
from dataclasses import dataclass
from typing import Any

import pytest
from pluggy import Result

from ._cluster import Cluster
from ._error import GregorError
from ._log import Log, observers

_LINES_MAX = 200


@dataclass
class _Watched:
    log: Log
    position: int = 0  # the size of the log when the current test began
    fixture: str | None = None  # the fixture that started the cluster


# The clusters that were open at any time during the current test. Observing begins on import, because a conftest.py
# may start a cluster before pytest calls any hook.
_watched: list[_Watched] = []
observers.append(lambda log: _watched.append(_Watched(log)))


@pytest.fixture
def gregor(request: pytest.FixtureRequest) -> Iterator[Cluster]:
    """A new Kafka cluster for this test. @pytest.mark.gregor(...) sets the options of gregor.Cluster."""
    options: dict[str, Any] = {}
    for marker in request.node.iter_markers("gregor"):  # the closest comes first
        if marker.args:
            pytest.fail(f"the gregor marker takes keyword arguments such as nodes=3, not {marker.args}", pytrace=False)
        options = {**marker.kwargs, **options}
    try:
        cluster = Cluster(**options)
    except (GregorError, TypeError) as error:
        raise pytest.fail.Exception(f"gregor did not start: {error}", pytrace=False) from None
    with cluster:
        yield cluster


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "gregor(**options): the options of gregor.Cluster for the gregor fixture")


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup() -> None:
    for watched in list(_watched):
        if watched.log.closed:
            _watched.remove(watched)
        else:
            watched.position = watched.log.size()


@pytest.hookimpl(hookwrapper=True)
def pytest_fixture_setup(request: pytest.FixtureRequest) -> Iterator[None]:
    count = len(_watched)
    yield
    for watched in _watched[count:]:
        watched.fixture = request.fixturename


# tryfirst makes this the outermost wrapper, which sees the outcome after xfail has changed it.
@pytest.hookimpl(hookwrapper=True, tryfirst=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, Result[pytest.TestReport]]:
    report = (yield).get_result()
    if not report.failed:
        return
    for watched in _watched:
        title = f"gregor log of {watched.log.bootstrap_servers}"
        text = watched.log.read()
        if len(text) > watched.position:
            report.sections.append((title, _tail(text[watched.position :])))
        elif watched.fixture is None or watched.fixture in getattr(item, "fixturenames", ()):
            report.sections.append((f"{title} before this test", _tail(text)))


def _tail(text: bytes) -> str:
    lines = text.splitlines(keepends=True)
    omitted = f"({len(lines) - _LINES_MAX} earlier lines are omitted)\n" if len(lines) > _LINES_MAX else ""
    return omitted + b"".join(lines[-_LINES_MAX:]).decode(errors="replace")
