"""Finds the agent of a handoff, and the agent and the parameters of a tool from Agent.as_tool.

The framework has no accessor for them, so this module searches its objects by type. It checks at import that
the search works with the installed version.
"""

import contextvars
import copy
import dataclasses
import inspect
import json
import weakref
from typing import Any, TypeVar

import agents
from agents import Agent, FunctionTool, Handoff
from pydantic import TypeAdapter

from pawl._agents.versions import incompatible
from pawl._replay.branches import current_branch
from pawl.openai_agents._invocation import body_of
from pawl.openai_agents._requirements import DISTRIBUTION, TESTED

T = TypeVar("T", FunctionTool, Handoff[Any, Any])


def is_built_by_framework(tool: FunctionTool) -> bool:
    """Reports whether the framework supplies the tool's body, as it does for sub-agents and MCP tools."""
    return body_of(tool) is None and type(tool.on_invoke_tool).__module__.partition(".")[0] == agents.__name__


def agent_of(item: Any) -> Agent[Any] | None:
    """Returns the agent that was passed to agents.handoff or Agent.as_tool, or None for any other object."""
    if isinstance(item, Handoff) or (isinstance(item, FunctionTool) and is_built_by_framework(item)):
        return next(iter(_agent_fields(item).values()), None)
    return None


def copy_with_agent(item: T, agent: Agent[Any]) -> T:
    """Returns a copy that refers to another agent. The framework follows that reference when it loads a RunState."""
    result = copy.copy(item)
    for name in _agent_fields(item):
        setattr(result, name, weakref.ref(agent) if isinstance(getattr(item, name), weakref.ref) else agent)
    return result


def observe_errors(tool: FunctionTool, errors: list[Exception]) -> FunctionTool:
    """Returns a copy of a tool that appends each error to a list before its error handler runs.

    Replacing the handler would disable RunConfig.tool_error_formatter, and add the error's text to traces.
    """
    observed = copy.copy(tool)  # The framework also copies the invoker.
    if not (attribute := _body_attribute(observed)):
        return tool
    body = getattr(observed.on_invoke_tool, attribute)

    async def observe(*args: Any) -> Any:
        try:
            return await body(*args)
        except Exception as error:
            errors.append(error)
            raise

    setattr(observed.on_invoke_tool, attribute, observe)
    return observed


def _body_attribute(tool: FunctionTool) -> str:
    """Returns the attribute of a tool's invoker that runs it without its error handler, or an empty string."""
    names = [name for name, value in vars(tool.on_invoke_tool).items() if inspect.iscoroutinefunction(value)]
    return names[0] if len(names) == 1 else ""


def sub_agent_arguments(tool: FunctionTool, arguments: str) -> dict[str, Any] | None:
    """Returns the JSON data that a tool from Agent.as_tool would give its sub-agent, or None if it is invalid."""
    cells = (cell for item in vars(tool.on_invoke_tool).values() for cell in getattr(item, "__closure__", None) or ())
    adapter = next((cell.cell_contents for cell in cells if isinstance(cell.cell_contents, TypeAdapter)), None)
    context = contextvars.copy_context()
    context.run(current_branch.set, None)  # The result is recorded, so a validator need not be deterministic.
    try:
        assert adapter is not None
        return dict(adapter.dump_python(context.run(adapter.validate_python, json.loads(arguments)), mode="json"))
    except Exception:  # The tool call reports the error.
        return None


def _agent_fields(item: FunctionTool | Handoff[Any, Any]) -> dict[str, Agent[Any]]:
    fields = dataclasses.fields(Handoff if isinstance(item, Handoff) else FunctionTool)
    values = {field.name: getattr(item, field.name, None) for field in fields}
    values = {name: value() if isinstance(value, weakref.ref) else value for name, value in values.items()}
    return {name: value for name, value in values.items() if isinstance(value, Agent)}


def check_framework() -> None:
    """Raises ImportError if the installed framework hides an object that the adapter must reach."""

    def body() -> None: ...

    agent = Agent[None]("probe")
    features = {
        "a reference from handoff() to its agent": agent_of(agents.handoff(agent)) is agent,
        "a reference from Agent.as_tool() to its agent": agent_of(agent.as_tool(None, None)) is agent,
        "the parameters of Agent.as_tool()": bool(sub_agent_arguments(agent.as_tool(None, None), '{"input":""}')),
        "the body of Agent.as_tool()": bool(_body_attribute(agent.as_tool(None, None))),
        "FunctionTool.__wrapped__": body_of(agents.function_tool(body)) is body,
    }
    if missing := ", ".join(name for name, present in features.items() if not present):
        raise incompatible(DISTRIBUTION, TESTED, missing)


check_framework()
