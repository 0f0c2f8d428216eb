"""The settings that a forward-only function declares."""

from collections.abc import Iterable
from typing import TypedDict

from pawl._duration import Duration, whole_seconds
from pawl.api.v1.function_pb2 import FunctionSettings


class Settings(TypedDict, total=False):
    """The settings of a forward-only function or entity, as in `durable`."""

    time_limit: Duration | None
    masked_fields: str | Iterable[str]
    description: str


def function_settings(settings: Settings, forward_only: bool) -> FunctionSettings:
    """Returns the settings without an input schema. Raises TypeError or ValueError for an invalid setting."""
    for name in settings:
        if name not in Settings.__annotations__:
            raise TypeError(f"the declaration got an unexpected keyword argument {name!r}")
        if not forward_only:
            raise TypeError(f'{name} applies only to a forward-only function; use @pawl.durable or rules="0.6"')
    fields, description = settings.get("masked_fields", ()), settings.get("description", "")
    names = list(fields) if isinstance(fields, Iterable) and not isinstance(fields, str) else [fields]
    if not all(isinstance(name, str) and name for name in names):
        raise TypeError(f"masked_fields is {fields!r}; use a list of field names")
    if not isinstance(description, str):
        raise TypeError(f"description is {description!r}; use a string")
    message = FunctionSettings(masked_fields=sorted(set(names)), description=description)
    if (limit := settings.get("time_limit")) is not None:
        message.time_limit_seconds = whole_seconds("time_limit", limit, minimum=1)
    return message


def refuse_classic_options(strict: bool | None, on_continue: str | None) -> None:
    """Raises ValueError for an option that contradicts the forward-only rules."""
    if strict is not None and not strict:
        raise ValueError(f"strict is {strict!r}, but a forward-only function is always strict; remove the option")
    if on_continue is not None:
        raise ValueError(
            f"on_continue is {on_continue!r}, but a forward-only function always discards its compensations when it "
            "continues; remove the option"
        )
