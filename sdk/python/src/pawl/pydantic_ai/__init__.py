"""Durable agents with Pydantic AI. Install the extra `pydantic-ai`, and add `PawlDurability` to an agent.

The adapter was tested with Pydantic AI 2.84.0. The import fails if the installed version lacks a required feature.

The function must be async def, so replace `run_sync` with `await agent.run`. Output validators, history processors and
output functions run in every replay, so put their effects into steps. If a tool has `pawl.in_function`, the model
receives only the framework's own exceptions, such as `ModelRetry`.

The resume token of `HandleDeferredToolCalls` or `AskUser` is a callback URL. Instead of `resolve_external_event`, post
the payload to it, as in `{"approvals": {"CALL_ID": true}}`. The handler runs in a step, so it must not change ctx.

Pass toolsets to the `Agent` constructor instead of using `@agent.toolset`. MCP servers connect inside steps, so omit
`async with agent`. Each `MCPToolset` needs an id, as in `MCPToolset(url, id="billing")`.

Function code receives tool results and approval metadata as JSON data. A strict function gets models and dataclasses
with their original classes, and UI events always keep theirs. Database rows are stored as objects, and other values
that are not JSON as text. A generated default of the output is recorded only when the run ends, so do not pass it to a
step from a validator.

In a message history, the arguments of a finished tool call are a dictionary, so that masks apply to them. A request has
the timestamp of the run's start or of the preceding response. The exception is a tool result that ends a `run_stream`,
whose timestamp changes in each replay. If you pass that history to a step, use `agent.run` with the option `publish`.

The adapter refuses these features:

- Custom toolset classes, `max_concurrency` and a shared `ConcurrencyLimiter`.
- Output functions without `pawl.in_function`.
- Toolsets and output functions that are passed only to `run`.
- Cancellation tokens and realtime sessions.
"""

from pawl._agents.steps import StepOptions
from pawl.pydantic_ai import _version  # noqa: F401
from pawl.pydantic_ai._capability import PawlDurability, steps
from pawl.pydantic_ai._ui import UIRequest, ui_response

__all__ = ["PawlDurability", "StepOptions", "UIRequest", "steps", "ui_response"]
