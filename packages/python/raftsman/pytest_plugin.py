"""Provides the `raftsman_cluster` fixture, and adds the nodes' logs to the reports of failed tests."""

from collections.abc import Generator, Iterator
from typing import Any

import pytest

from ._cluster import Cluster, open_clusters, saved_logs


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "raftsman(**options): options of the raftsman_cluster fixture")


@pytest.fixture
def raftsman_cluster(request: pytest.FixtureRequest) -> Iterator[Cluster]:
    """A new Raftsman cluster. `@pytest.mark.raftsman(...)` takes the arguments of `raftsman.Cluster`."""
    marker = request.node.get_closest_marker("raftsman")
    with Cluster(*marker.args, **marker.kwargs) if marker else Cluster() as cluster:
        yield cluster


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport() -> Generator[None, Any]:
    report = (yield).get_result()
    if report.failed:
        for logs in [*saved_logs, *(cluster.logs() for cluster in open_clusters)]:
            report.sections.append(("Raftsman logs", logs))
    saved_logs.clear()
