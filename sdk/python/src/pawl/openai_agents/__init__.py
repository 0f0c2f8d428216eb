"""Durable agents with the OpenAI Agents SDK. Install the extra `openai-agents`, and use `DurableRunner`."""

import pawl.openai_agents._requirements  # noqa: F401 - It checks the framework before the other modules use it.
from pawl._agents.steps import StepOptions
from pawl.openai_agents._io import MemorySession
from pawl.openai_agents._runner import DurableRunner

__all__ = ["DurableRunner", "MemorySession", "StepOptions"]
