"""Durable agents with Pydantic AI. Install the extra `pydantic-ai`, and add `PawlDurability` to an agent."""

from pawl._agents.steps import StepOptions
from pawl.pydantic_ai._capability import PawlDurability, steps

__all__ = ["PawlDurability", "StepOptions", "steps"]
