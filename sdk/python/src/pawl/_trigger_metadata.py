"""Handles the members that schedules and event handlers add to an input. See docs/internals/protocol.md."""

from pawl._envelope import join_object, split_object
from pawl._errors import PayloadError
from pawl._payload import Signature

METADATA_NAMES = (
    "_startedByScheduler",
    "_scheduledTime",
    "_executedTime",
    "_executionId",
    "_schedulerCron",
    "conductor.event.messageId",
    "conductor.event.name",
)


def select_input(signature: Signature, text: str, *, prefer_whole: bool) -> str:
    """Returns the input to decode. It omits the metadata if that would prevent unwrapping or fail validation.

    With prefer_whole, it omits the metadata only if the whole input fails validation, as the rules of 0.3 require.
    """
    if ("_" not in text and "." not in text) or not any(name in text for name in METADATA_NAMES):
        return text
    stripped = join_object({name: value for name, value in split_object(text).items() if name not in METADATA_NAMES})
    try:
        if signature.arguments(text) or prefer_whole:
            return text
    except PayloadError:
        return stripped
    # No parameter has received a value, but an optional parameter may accept a wrapped one.
    return stripped
