"""The SDK may use only the public names of the agent frameworks, and the hooks that its documentation lists."""

import ast
import importlib
import re
from pathlib import Path

import pytest

import pawl

PACKAGE = Path(pawl.__file__).parent
FRAMEWORKS = ("agents", "anyio", "langchain", "langchain_core", "langgraph", "langsmith", "pydantic_ai")
# The frameworks document these names, but their modules have no __all__.
DOCUMENTED = {
    "agents.function_schema.function_schema",
    "agents.items.TResponseStreamEvent",
    "agents.tool_context.ToolContext",
    "langchain_core.exceptions.ModelRefusalError",
    "langchain_core.messages.ai.add_usage",
    "langchain_core.runnables.config.merge_configs",
    "langgraph.checkpoint.base.BaseCheckpointSaver",
    "langgraph.checkpoint.memory.InMemorySaver",
    # These constants are part of the stored format, and separately released checkpointers import them.
    *(f"langgraph.checkpoint.serde.types.{name}" for name in ("ERROR", "INTERRUPT", "RESUME", "TASKS")),
    "langgraph.store.base.SearchItem",
    "langgraph.store.memory.InMemoryStore",
    "pydantic_ai.exceptions",
    "pydantic_ai.exceptions.ToolFailedError",
    "pydantic_ai.exceptions.ToolRetryError",
    "pydantic_ai.models.Model",
    "pydantic_ai.models.StreamedResponse",
    "pydantic_ai.models.wrapper.WrapperModel",
}
# docs/internals/agents.md gives the reason for each of these hooks, which are not public.
HOOKS = {
    "langchain": {"_run", "_arun", "_MCPToolError"},  # A subclass of BaseTool implements the first two.
    "langgraph": {"_getframe"},
}
PRIVATE = re.compile(r"(\w+\.)*_[a-zA-Z][\w.]*")


def is_exported(module, name):
    owners = map(importlib.import_module, (module, module.partition(".")[0]))
    exported = any(name in getattr(owner, "__all__", ()) for owner in owners) or f"{module}.{name}" in DOCUMENTED
    return exported and not PRIVATE.fullmatch(module)


def violations(source):
    nodes = list(ast.walk(ast.parse(source)))
    own = {node.name for node in nodes if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef)}
    stored = (node for node in nodes if isinstance(node, ast.Attribute) and isinstance(node.ctx, ast.Store))
    own |= {node.attr for node in stored if ast.unparse(node.value) == "self"}
    own |= set(re.findall(r'vars\(self\)\["(\w+)"\] =', source))
    own.add("_asdict")  # a public method of the named tuples that a tool can return
    own |= {"_replace", "_checkpoint", "_ended", "_key_readers"}  # a named tuple's method, and fields of Pawl's Attempt
    for node in nodes:
        match node:
            case ast.ImportFrom(module=module) if module.partition(".")[0] in FRAMEWORKS:
                yield from (f"{module}.{item.name}" for item in node.names if not is_exported(module, item.name))
            case ast.alias(name=name) if "." in name and name.partition(".")[0] in FRAMEWORKS:
                yield name
            case ast.Attribute(value=ast.Name(id=module), attr=name) if module in FRAMEWORKS:
                if name != "__name__" and not is_exported(module, name):
                    yield f"{module}.{name}"
            case ast.Attribute(attr=name) | ast.Constant(value=str(name)) | ast.keyword(arg=str(name)):
                if PRIVATE.fullmatch(name) and name not in own:
                    yield name


@pytest.mark.parametrize("adapter", ["_agents", "langchain", "langgraph", "openai_agents", "pydantic_ai"])
def test_an_adapter_uses_only_public_names(adapter):
    files = list((PACKAGE / adapter).glob("*.py"))
    assert files
    assert {name for file in files for name in violations(file.read_text("utf-8"))} == HOOKS.get(adapter, set())


def test_the_sdk_names_no_internals_of_anyio():
    private = re.compile(r"\b(?:anyio|CancelScope)\._\w+")
    assert [name for file in PACKAGE.rglob("*.py") for name in private.findall(file.read_text("utf-8"))] == []


@pytest.mark.parametrize(
    "source",
    [
        "handoff._agent_ref",
        "getattr(agent, '_concurrency_limiter')",
        "replace(tool, _is_agent_tool=False)",
        "from agents.tool import invoke_function_tool",
        "from pydantic_ai._run_context import RunContext",
        "agents.tool.invoke_function_tool",
        "import anyio._backends",
    ],
)
def test_a_private_name_is_reported(source):
    assert list(violations(source))
