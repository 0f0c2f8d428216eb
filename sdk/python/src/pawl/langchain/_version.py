"""Raises ImportError if the installed framework lacks a feature that the adapter needs."""

from pawl._agents.versions import require

_NAMES = [
    "langchain.agents.middleware:AgentMiddleware.awrap_tool_call",
    "langchain_core.exceptions:ModelRefusalError",
    "langgraph.callbacks:GraphCallbackHandler.on_interrupt",
]
require("langchain", "1.7.1", _NAMES)
