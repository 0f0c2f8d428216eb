"""Durable agents with LangChain. Install the extra `langchain`, and import `create_agent` from this package.

The adapter was tested with LangChain 1.7.1. The import fails if the installed version lacks a required feature.

The function must be a forward-only async def function, so use `ainvoke`, `astream` or `astream_events`. Middleware
and the run's callbacks run in every replay. Put their effects into steps, and implement the async variants of the
`wrap_` hooks. A middleware's calls of its own `model` or of the agent's model become model steps too. The run's
callbacks get the start and the end of a tool step, but no events from inside it.

The function gets each response and each tool's custom stream updates when that call has finished. A stream without a
finish reason counts as broken, unless the model has `require_finish_signal=False`.

Call `interrupt` in a middleware or in a tool with `pawl.in_function`, before its first step. An interrupt has the same
id in every replay, and so has each message. Resuming an unknown id or an empty thread stalls the function.

A store is used in steps, so function code must call its async methods. Middleware gets the errors of a model as
`StepFailed`, and only with `model_step={"on_error": "raise"}`. A permanent error, such as `ContextOverflowError`, also
has its own class. Unless the model is from `langchain-openai`, set its `max_retries` to 0, because Pawl retries it.

The adapter refuses these features:

- Any other LangGraph graph, also as the parent of an agent. Use `pawl.langgraph`.
- A checkpointer other than `ExecutionSaver`, a cache, and `ShellToolMiddleware`.
- A model that is not a `BaseChatModel`, and `ModelFallbackMiddleware` without `on_error`.
- `publish="checked"` with a `response_format`, because middleware that redacts a message leaves the parsed copy.
"""

from pawl._agents.steps import StepOptions
from pawl.langchain import _version  # noqa: F401
from pawl.langchain._agent import create_agent, steps
from pawl.langchain._memory import ExecutionSaver

__all__ = ["ExecutionSaver", "StepOptions", "create_agent", "steps"]
