import os
from collections.abc import Iterator

import pytest
from support import Cluster

import pawl
from pawl._targets import declared_entities
from pawl.testing import Sandbox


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
        if name not in ("PAWL_BINARY", "PAWL_LEAK_EXECUTIONS", "PAWL_TEST_LOGS"):
            monkeypatch.delenv(name)


@pytest.fixture(scope="module")
def shared_sandbox(request: pytest.FixtureRequest) -> Iterator[Sandbox]:
    """One sandbox for all steps, functions and entities at the top level of a test module."""
    members = vars(request.module).values()
    entities = [item for item in members if isinstance(item, type) and item in declared_entities]
    declarations = [item for item in members if isinstance(item, pawl.Step | pawl.Function)]
    with Sandbox(*declarations, *entities, step_domain="host-7") as sandbox:
        yield sandbox
