"""Durable agents with the OpenAI Agents SDK. Install the extra `openai-agents`, and use `DurableRunner`."""

from pawl._agents.steps import StepOptions
from pawl.openai_agents._runner import DurableRunner

__all__ = ["DurableRunner", "StepOptions"]
