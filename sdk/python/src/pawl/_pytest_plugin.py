"""Provides the fixture pawl_sandbox, and shows warnings about function code. pytest loads the module automatically."""

from collections.abc import Generator, Iterator
from typing import Any

import pytest

from pawl._replay.sampler import recent_warnings
from pawl.testing import Sandbox


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "pawl(*declarations, **options): the arguments of the pawl_sandbox fixture")


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport() -> Generator[None, Any, None]:
    """Attaches the warnings to a report, which also reaches the main process of pytest-xdist."""
    outcome = yield
    if recent_warnings and outcome.excinfo is None:
        outcome.get_result().pawl_warnings = [recent_warnings.popleft() for _ in range(len(recent_warnings))]


def pytest_terminal_summary(terminalreporter: Any) -> None:
    """Prints a separate section, because a Python warning would fail the test under -W error."""
    reports = [report for group in terminalreporter.stats.values() for report in group]
    if warnings := sorted({warning for report in reports for warning in getattr(report, "pawl_warnings", ())}):
        terminalreporter.section("Pawl warnings", yellow=True)
        for warning in warnings:
            terminalreporter.line(warning)


@pytest.fixture
def pawl_sandbox(request: pytest.FixtureRequest) -> Iterator[Sandbox]:
    """A temporary cluster with skipped time, and a worker for all declared steps and functions."""
    marker = request.node.get_closest_marker("pawl")
    with Sandbox(*marker.args, **marker.kwargs) if marker else Sandbox() as sandbox:
        yield sandbox
