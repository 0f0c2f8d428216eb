import os
from collections.abc import Iterator

import pytest
from support import Cluster

import pawl


@pytest.fixture(scope="session")
def cluster() -> Iterator[Cluster]:
    """One node that tests share. It does not skip time unless a test asks it to."""
    with Cluster(nodes=1) as running:
        yield running


@pytest.fixture
def client(cluster: Cluster) -> Iterator[pawl.Client]:
    with pawl.Client(cluster.address) as connected:
        yield connected


@pytest.fixture(autouse=True)
def isolated_environment(monkeypatch: pytest.MonkeyPatch) -> None:
    for name in [name for name in os.environ if name.startswith("PAWL_")]:
        if name not in ("PAWL_BINARY", "PAWL_LEAK_EXECUTIONS"):
            monkeypatch.delenv(name)
