"""Enforces the layers of the package, which README.md describes."""

import ast
import importlib.util
from collections.abc import Iterator
from pathlib import Path

import pytest

PACKAGE = Path(__file__).parent.parent / "src/pawl"

# From the lowest layer to the highest. Each module or subpackage may import only itself and lower layers.
LAYERS = [
    "_gevent",
    "api _context _duration _origin _otel _resources _threads _version",
    "_advice _effects _plans",
    "_errors _settings _step_defaults _tracing",
    "_values",
    "_payload",
    "_envelope _error_report _input_schema",
    "_trigger_metadata",
    "_declared_fields",
    "_payload_type",
    "_field_history",
    "_replay _sealed _tools _transport _triggers",
    "_client _set_order",
    "_targets _waiting_calls",
    "_durable _endpoints _repeats",
    "_calls _worker",
    "_callbacks _entities _explore _in_function _inline _mocks _parallel _recording _requests"
    " _step_environment _untracked",
    "_agents _serverless",
    "aio langchain langgraph openai_agents pydantic_ai sql testing",
    "__init__ _pytest_plugin",
]
LEVELS = {name: level for level, names in enumerate(LAYERS) for name in names.split()}


def imports(source: str, package: str) -> Iterator[str]:
    """Yields the absolute name of every import, including those in functions and under TYPE_CHECKING."""
    for node in ast.walk(ast.parse(source)):
        if isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom):
            module = importlib.util.resolve_name("." * node.level + (node.module or ""), package)
            yield from (f"{module}.{alias.name}" for alias in node.names)


def violations(file: Path, source: str) -> Iterator[str]:
    importer = file.parts[0].removesuffix(".py")
    for name in imports(source, ".".join(["pawl", *file.parent.parts])):
        root, imported, *_ = f"{name}.__init__".split(".")
        if root == "pawl" and imported != importer and LEVELS.get(imported, LEVELS["__init__"]) >= LEVELS[importer]:
            yield f"{file} imports {name}"


def test_every_module_has_a_layer_and_imports_only_lower_layers():
    sources = {file.relative_to(PACKAGE): file.read_text("utf-8") for file in PACKAGE.rglob("*.py")}
    assert {file.parts[0].removesuffix(".py") for file in sources} == set(LEVELS)
    assert [found for file, source in sources.items() for found in violations(file, source)] == []


@pytest.mark.parametrize(
    "source",
    [
        "import pawl",
        "from pawl import Client",
        "from .._transport import channel",
        "def f(): from pawl import _client",
        "if TYPE_CHECKING: import pawl._worker.job",
    ],
)
def test_a_forbidden_import_is_reported(source):
    assert list(violations(Path("_replay/machine.py"), source))
