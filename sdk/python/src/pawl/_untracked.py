"""The objects in an agent's context that Pawl shares with tools instead of recording them."""

import sys
import threading
import weakref
from typing import Any, TypeVar

T = TypeVar("T")

_lock = threading.RLock()
_weak: weakref.WeakValueDictionary[int, Any] = weakref.WeakValueDictionary()
_strong: dict[int, Any] = {}  # the objects that allow no weak reference, such as a dict or an SQLite connection
_MIN_PRUNED = 8
_prune_at = _MIN_PRUNED


def untracked(value: T) -> T:
    """Marks an object in an agent's context, such as a client or a cache, and returns it.

    Tools share the object, and Pawl does not record it. A replay therefore does not restore changes to it, so the
    function's own code must not depend on them. If a tool opens a resource that later tools need, store its id as data.
    Put the object directly into a field, as in `Deps(http=pawl.untracked(client))`, or pass it as the whole context.
    """
    if isinstance(value, str | int | float | None) or (type(value) is tuple and not value):
        return value  # Python reuses these objects, and they are recordable.
    with _lock:
        try:
            _weak[id(value)] = value
        except TypeError:
            _strong[id(value)] = value
            _prune()
    return value


def is_untracked(value: Any) -> bool:
    return id(value) in _strong or id(value) in _weak


def _prune() -> None:
    """Releases the objects that nothing else refers to, whenever their number has doubled."""
    global _prune_at
    if len(_strong) >= _prune_at:
        probe = {0: object()}
        for key in [key for key in _strong if sys.getrefcount(_strong[key]) <= sys.getrefcount(probe[0])]:
            del _strong[key]
        _prune_at = max(_MIN_PRUNED, 2 * len(_strong))
