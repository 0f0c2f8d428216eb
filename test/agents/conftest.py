import gc
import os
import re

import pytest

import pawl
from pawl.testing import Sandbox, _ServerProcess

for name in [name for name in os.environ if re.match("OPENAI_|LANGSMITH_|LANGCHAIN_|.*_PROXY$", name.upper())]:
    del os.environ[name]
os.environ.update(
    OPENAI_AGENTS_DISABLE_TRACING="1",
    OTEL_SDK_DISABLED="true",
    FASTMCP_CHECK_FOR_UPDATES="off",
    PYDANTIC_AI_REQUIRE_CONFORMANCE_EXTRAS="1",
)


def pytest_collection_finish():
    """Keeps the garbage collector from scanning the imported frameworks repeatedly."""
    gc.freeze()
    gc.set_threshold(20_000)


@pytest.fixture(scope="module")
def sandbox():
    with Sandbox(share_loop=False) as running:
        yield running


@pytest.fixture(autouse=True)
def isolation(request):
    from harness import effects, model

    model.play()
    effects.clear()
    sandbox = request.getfixturevalue("sandbox") if "sandbox" in request.fixturenames else None
    failures = request.session.testsfailed
    yield
    if sandbox and request.session.testsfailed > failures:  # An open execution would take the next test's replies.
        sandbox.client.bulk("terminate", [found.id for found in sandbox.client.search("status = RUNNING")])


@pytest.fixture(scope="session")
def address():
    """A node for tests that need workers with their production settings."""
    server = _ServerProcess("sandbox", "--skip-time", "--nodes", "1")
    yield server.ready()["addr"]
    server.close()


@pytest.fixture
def client(address):
    with pawl.Client(address) as connected:
        yield connected
