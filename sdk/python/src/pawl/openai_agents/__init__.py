"""Durable agents with the OpenAI Agents SDK. Install the extra `openai-agents`, and use `DurableRunner`.

The adapter was tested with OpenAI Agents 0.30.0. The import fails if the installed version lacks a required feature.

To keep calls such as `Runner.run(agent, question)`, write `Runner = DurableRunner(name="triage")`. All tools then share
one step name. If function code changes an agent, the change applies from its next turn. Hooks run in every replay, so
create a hook that has a counter inside the function.

Do not connect an MCP server inside a function. Connect it on the worker's event loop, as in
`async with server, pawl.Worker(): ...`.

Use `MemorySession` instead of an in-memory SQLite session, and `DurableRunner.session` for direct calls of a stored
session. An execution records each session item once. If each message starts a new execution, bound the history with
`SessionSettings(limit=...)`. Annotate a history as `list[dict]`, because `TResponseInputItem` cannot be decoded
unchanged. Do not keep a serialized run state in a local file that several executions share.

Function code receives a tool's result as JSON data, unless the tool has a return annotation. In a strict function,
values such as decimals, dates, enums and dataclasses keep their types without one. That does not apply to a result that
contains a set, a local class, or a `defaultdict` with a function as its factory.

With `publish="live"`, a model call waits for the input guardrails, and the function gets each text as one delta. In a
classic function, an output guardrail then causes a warning, or a stall if the function is strict. With `"checked"`, the
function gets one delta for each word, and the next event waits for any task that its loop has started. Clients get
nothing if that loop ends early.

A Chat Completions stream without token usage counts as broken. If your endpoint never reports usage, set
`ModelSettings(include_usage=False)`. Without a conversation, a session or a `group_id`, all runs of an execution share
one `prompt_cache_key`.

The adapter refuses these features:

- Computer, shell, patch and custom tools, and tools with an output schema.
- Sandbox agents and `input_queue`.
- Hosted, compacting and in-memory SQLite sessions. A classic function only warns about SQLAlchemy in memory.
- A `RunState` that has no interruptions, or that was deserialized without `DurableRunner.load_state`.
"""

import pawl.openai_agents._requirements  # noqa: F401 - It checks the framework before the other modules use it.
from pawl._agents.steps import StepOptions
from pawl.openai_agents._io import MemorySession
from pawl.openai_agents._runner import DurableRunner

__all__ = ["DurableRunner", "MemorySession", "StepOptions"]
