"""Finds the stored arguments that a new version of a step would refuse, for `check` and `pawl build drain`."""

from collections.abc import Iterable, Mapping

from pawl._envelope import split_object
from pawl._errors import PayloadError
from pawl._field_history import step_input
from pawl._worker.job import StepCode, require_known_keys
from pawl.api.v1.function_pb2 import RecordedCall


def stored_argument_problem(calls: Iterable[RecordedCall], steps: Mapping[str, StepCode]) -> str:
    """Explains why a step would refuse the arguments of an open call or a compensation, or returns the empty string."""
    for call in (call for call in calls if call.argument_histories and not call.not_happened):
        for name, history in sorted(split_object(call.argument_histories).items()):
            if call.input and (step := steps.get(name)) is not None and not step.inline:
                try:
                    require_known_keys(name, step.signature, step_input(step.signature, call.input, history))
                except PayloadError as error:
                    return f"the step {name} cannot run for the recorded call {call.ref}: {error}"
    return ""
