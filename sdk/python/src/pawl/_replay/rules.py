"""Applies the rules of an execution, which may differ from those that its current code selects."""

from dataclasses import replace

from pawl._replay.clock import install_clock_guards
from pawl._replay.guards import install_guards
from pawl._replay.invocation import Code
from pawl._replay.records import RULES_0_6
from pawl.api.v1.function_pb2 import FunctionRules


def under_rules(code: Code, rules: FunctionRules | None) -> Code:
    """Returns the code to run for an execution, and installs its guards. Unset rules select those of the code."""
    if (rules or code.selected_rules) != RULES_0_6:
        return code
    install_guards()
    install_clock_guards()
    return code if code.forward_only else replace(code, rules="0.6", strict=True, on_continue="hold")
