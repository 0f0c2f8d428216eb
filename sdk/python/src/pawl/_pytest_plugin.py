"""Provides the fixture pawl_sandbox. pytest loads this module automatically."""

from collections.abc import Iterator

import pytest

from pawl.testing import Sandbox


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "pawl(*declarations, **options): the arguments of the pawl_sandbox fixture")


@pytest.fixture
def pawl_sandbox(request: pytest.FixtureRequest) -> Iterator[Sandbox]:
    """A temporary cluster with skipped time, and a worker for all declared steps and functions."""
    marker = request.node.get_closest_marker("pawl")
    with Sandbox(*marker.args, **marker.kwargs) if marker else Sandbox() as sandbox:
        yield sandbox
