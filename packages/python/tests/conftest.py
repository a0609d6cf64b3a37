"""These tests use the installed wheel and Linux's /proc. Run them with conformance/run python-package."""

import pytest
from support import leftovers, wait_until

pytest_plugins = ["pytester"]


@pytest.fixture(autouse=True)
def scratch(tmp_path_factory, monkeypatch):
    """Gives the test's clusters a TMPDIR of their own, and checks that no process or file remains."""
    directory = tmp_path_factory.mktemp("scratch")
    monkeypatch.setenv("TMPDIR", str(directory))
    yield directory
    wait_until(lambda: not leftovers(directory))
    assert leftovers(directory) == []
