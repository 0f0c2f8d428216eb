"""Warns about hook objects that keep state across replays."""

import weakref
from typing import Any

from pawl._agents.steps import warn_once
from pawl._calls import invocation_of

_first_uses: dict[int, tuple[weakref.ref[Any], dict[str, Any]]] = {}  # the invocation and the state, by object id


def check_hooks(hooks: Any) -> None:
    """Logs a warning if the object has changed since another replay or execution first used it."""
    if not hasattr(hooks, "__dict__"):
        return
    invocation, state = invocation_of("DurableRunner")[1], _counters(hooks)
    if id(hooks) not in _first_uses:
        weakref.finalize(hooks, _first_uses.pop, id(hooks), None)
    owner, original = _first_uses.setdefault(id(hooks), (weakref.ref(invocation), state))
    if owner() is not invocation and (changed := [name for name in state if state[name] != original.get(name)]):
        warn_once(
            f"{type(hooks).__name__}.{changed[0]} changes again in every replay, because hooks are function code; "
            "create the hooks inside the function, or keep their state in the context"
        )


def _counters(hooks: Any) -> dict[str, Any]:
    """Returns the numeric attributes, and the sizes of the collections."""
    sizes = {name: len(v) if isinstance(v, list | dict | set) else v for name, v in dict(vars(hooks)).items()}
    return {name: value for name, value in sizes.items() if isinstance(value, int | float)}
