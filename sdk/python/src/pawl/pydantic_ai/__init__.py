"""Durable agents with Pydantic AI. Install the extra `pydantic-ai`, and add `PawlDurability` to an agent.

The adapter was tested with Pydantic AI 2.84.0. The import fails if the installed version lacks a required feature.
"""

from pawl._agents.steps import StepOptions
from pawl.pydantic_ai import _version  # noqa: F401
from pawl.pydantic_ai._capability import PawlDurability, steps
from pawl.pydantic_ai._ui import UIRequest, ui_response

__all__ = ["PawlDurability", "StepOptions", "UIRequest", "steps", "ui_response"]
