"""The parts of an entity's instance that its JSON omits: attributes that are not fields, and the bounds of deques."""

from collections import deque
from collections.abc import Iterator
from datetime import time, timedelta
from types import SimpleNamespace
from typing import Any

from pydantic import RootModel

from pawl._errors import PayloadError
from pawl._values.comparison import _DATA, MISSING, _key_text
from pawl._values.shape import SCALARS, Path, is_record, shape_of
from pawl._values.tags import locate, pointer

# The prefix of the type tag that holds the maxlen of a deque.
BOUND_PREFIX = "maxlen:"
_MAX_DEPTH = 32  # An attribute may refer to its owner.


class Attributes:
    """A snapshot of the data in the attributes that are not fields, for all models and dataclasses in a state."""

    def __init__(self, instance: Any) -> None:
        # The dict holds each record, so that its id is not reused.
        self._before = {id(item): (item, _attributes(item)) for _, item in parts(instance) if is_record(type(item))}

    def verify(self, instance: Any, loaded: Any) -> None:
        """Raises PayloadError if the method has changed an attribute, and the next call would see another value.

        loaded is the instance of the next call, which may compute the attribute from the fields.
        """
        reloaded: dict[Path, Any] = {}
        for path, record in parts(instance):
            for name, value in self._changes(record):
                reloaded = reloaded or dict(parts(loaded))
                following = _attributes(reloaded.get(path)).get(name, MISSING)
                # A new record has no snapshot, and its constructor may have generated the value.
                generated = id(record) not in self._before and following not in (MISSING, [], {}, set())
                if following != value and not generated:
                    raise PayloadError(
                        f"{locate((*path, name))}the method changed this attribute, but it is not stored; declare it "
                        f"as a field of {type(record).__name__}, or use functools.cached_property for a cache"
                    )

    def _changes(self, record: Any) -> Iterator[tuple[str, Any]]:
        cls, (_, before) = type(record), self._before.get(id(record), (None, {}))
        for name, value in _attributes(record).items():
            declared = name in getattr(cls, "__private_attributes__", ())
            initial = before.get(name, MISSING if declared else _snapshot(getattr(cls, name, MISSING)))
            if value != initial:
                yield name, value


def bounds_of(instance: Any) -> dict[str, str]:
    """Returns a type tag for each deque that has a maxlen."""
    deques = ((path, item) for path, item in parts(instance) if isinstance(item, deque))
    return {pointer(path): f"{BOUND_PREFIX}{item.maxlen}" for path, item in deques if item.maxlen is not None}


def restore_bounds(instance: Any, tags: dict[str, str]) -> None:
    """Reverses bounds_of. A bound that the class has set takes precedence."""
    for path, item in list(parts(instance)) if tags else ():
        if isinstance(item, deque) and item.maxlen is None and (tag := tags.get(pointer(path))):
            deque.__init__(item, list(item), int(tag.removeprefix(BOUND_PREFIX)))  # maxlen has no setter.


def parts(value: Any, path: Path = ()) -> Iterator[tuple[Path, Any]]:
    """Yields a value and the values nested in it, except scalars, together with their JSON paths."""
    if isinstance(value, RootModel):
        value = value.root
    yield path, value
    items: Any = ()
    if isinstance(value, list | tuple | deque):
        items = enumerate(value)
    elif isinstance(value, dict):
        items = value.items()
    elif is_record(type(value)):
        fields = shape_of(type(value)).members[0].fields
        items = ((f.output_key, getattr(value, f.name, None)) for f in fields if not f.info.exclude)
    for key, item in items:
        if type(item) not in SCALARS:
            yield from parts(item, (*path, _key_text(key) if isinstance(value, dict) and type(key) is not str else key))


def _attributes(record: Any) -> dict[str, Any]:
    """Returns snapshots of the attributes that are not fields and hold data, unlike a lock or a client."""
    if not is_record(cls := type(record)):
        return {}
    fields = {field.name for field in shape_of(cls).members[0].fields}
    members = {**getattr(record, "__dict__", {}), **(getattr(record, "__pydantic_private__", None) or {})}
    # A descriptor, such as cached_property, computes its value again.
    names = (name for name in members if name not in fields and not hasattr(getattr(cls, name, None), "__get__"))
    return {name: data for name in names if (data := _snapshot(members[name])) is not MISSING}


def _snapshot(value: Any, owners: tuple[int, ...] = ()) -> Any:
    """Returns a comparable copy of the data in a value, or MISSING if the value is not data."""
    if isinstance(value, (*_DATA, bytes, time, timedelta)):
        return "NaN" if isinstance(value, float) and value != value else value
    if id(value) in owners or len(owners) > _MAX_DEPTH:
        return MISSING
    owners = (*owners, id(value))
    if isinstance(value, set | frozenset):
        return set(value)
    if isinstance(value, list | tuple | deque | bytearray):
        return [data for item in value if (data := _snapshot(item, owners)) is not MISSING]
    if isinstance(value, SimpleNamespace):
        value = vars(value)
    elif is_record(type(value)):
        value = {f.name: getattr(value, f.name, None) for f in shape_of(type(value)).members[0].fields}
    if isinstance(value, dict):
        return {key: data for key, item in value.items() if (data := _snapshot(item, owners)) is not MISSING}
    return MISSING
