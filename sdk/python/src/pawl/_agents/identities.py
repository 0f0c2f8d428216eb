"""Transfers a tool's changes from its copy of the context to the function's own objects.

JSON cannot show whether a tool has changed an object or replaced it. The record therefore has an origin for each
object: its path before the call, or None if it is new. It omits the origin of an object that stayed in its parent.
"""

from collections.abc import Callable, Iterator
from typing import Any

from pydantic import BaseModel

from pawl._agents.objects import ABSENT, Path, assign, fields_of, is_equal, is_mutable, walk

_REMOVED = "$removed"  # starts the path of an object that the tool has changed, and then removed from the context

Conflict = Callable[[str], Exception]


def encode_path(path: Path, value: Any = None) -> Any:
    """Stores a value below nested keys, so that maskedFields also hides the keys inside a masked field."""
    return {path[0]: encode_path(path[1:], value)} if path else [value]


def decode_path(data: Any) -> tuple[Path | None, Any]:
    """Reverses encode_path. The path is None if it is absent or masked."""
    path = []
    while isinstance(data, dict):
        ((key, data),) = data.items()
        path.append(key)
    return (tuple(path), data[0]) if isinstance(data, list) else (None, None)


def find_origins(fields: dict[str, Any], removed: dict[Path, Any], copies: dict[Path, Any]) -> list[Any]:
    """Returns the origins to record. copies contains the objects that the tool received, by their paths."""
    known = {id(value): path for path, value in copies.items()}
    origins, entries = _root_origins(removed), []
    for path, value in _objects(fields, removed):
        implied, origin = origins.get(path) or _implied(origins, path), known.get(id(value))
        origins[path] = origin
        if origin != (implied if implied in copies else None):
            entries.append(encode_path(path, origin and encode_path(origin)))
    return entries


class Originals:
    """The function's own data objects, with their direct contents at the time of a tool call."""

    def __init__(self, context: Any, fields: dict[str, Any]) -> None:
        self._context, self._fields = context, fields
        self._objects = {path: (value, _contents(value)) for path, value in _objects(fields, {})}

    def exclude(self, name: str) -> None:
        """Stops tracking a field that now holds a client."""
        self._fields.pop(name, None)

    def update(self, fields: dict[str, Any], entries: list[Any], removed: dict[Path, Any], conflict: Conflict) -> None:
        """Makes the objects equal to the decoded fields. It keeps concurrent changes, or raises the conflict."""
        recorded = {path: decode_path(origin)[0] for path, origin in map(decode_path, entries)}
        origins, objects = _root_origins(removed), list(_objects(fields, removed))
        targets: dict[int, tuple[Any, Any]] = {}
        for path, value in objects:
            origin = origins[path] = recorded.get(path, origins.get(path) or _implied(origins, path))
            if origin is not None and origin in self._objects and _is_same_kind(self._objects[origin][0], value):
                targets[id(value)] = self._objects[origin]

        def resolve(value: Any) -> Any:
            if id(value) in targets:
                return targets[id(value)][0]
            return tuple.__new__(type(value), map(resolve, value)) if isinstance(value, tuple) else value

        writes = []
        for path, value in objects:
            target, before = targets.get(id(value)) or (value, _contents(value))
            if not isinstance(value, tuple | frozenset):
                writes.append((target, _merge(path, before, _contents(value, resolve), _contents(target), conflict)))
        if not isinstance(self._context, list):
            merged = _merge((), self._fields, _contents(fields, resolve), _contents(self._context), conflict)
            writes.append((self._context, merged))
        for target, contents in writes:
            _write(target, contents)


def _objects(fields: dict[str, Any], removed: dict[Path, Any]) -> Iterator[tuple[Path, Any]]:
    """Yields each mutable object once for the fields, and once for each removed object that contains it."""
    yield from ((path, value) for path, value, first in walk(fields) if path == first)
    for number, (origin, root) in enumerate(removed.items()):
        prefix = (f"{_REMOVED}{number}", *origin)
        yield from (((*prefix, *path[1:]), value) for path, value, first in walk({"": root}) if path == first)


def _root_origins(removed: dict[Path, Any]) -> dict[Path, Path | None]:
    return {(): (), **{(f"{_REMOVED}{number}", *origin): origin for number, origin in enumerate(removed)}}


def _implied(origins: dict[Path, Path | None], path: Path) -> Path | None:
    return None if (parent := origins.get(path[:-1])) is None else (*parent, path[-1])


def _is_same_kind(original: Any, decoded: Any) -> bool:
    """Returns false if a deployment has changed the class. The original may be a subclass, such as a defaultdict."""
    return isinstance(original, type(decoded)) or isinstance(decoded, type(original))


def _contents(value: Any, convert: Callable[[Any], Any] = lambda item: item) -> Any:
    """Returns a shallow copy as a set, a list or a dict."""
    if isinstance(value, set | frozenset):
        return set(value)
    if isinstance(value, list | tuple):
        return list(map(convert, value))
    return {key: convert(item) for key, item in (value if isinstance(value, dict) else fields_of(value)).items()}


def _is_same(a: Any, b: Any) -> bool:
    return a is b or (not is_mutable(a) and is_equal(a, b))


def _starts_with(items: list[Any], prefix: list[Any]) -> bool:
    return len(items) >= len(prefix) and all(map(_is_same, items, prefix))


def _merge(path: Path, before: Any, after: Any, current: Any, conflict: Conflict) -> Any:
    """Applies the difference between before and after to the current contents of one object."""
    if isinstance(before, set):
        return (current - (before - after)) | (after - before)
    if isinstance(before, list):
        if _starts_with(after, before) and (len(after) == len(before) or _starts_with(current, before)):
            return current + after[len(before) :]
        if len(current) == len(before) and _starts_with(current, before):
            return after
        raise conflict(".".join(path))
    merged = {}
    for key in after | current if path and list(before) == list(current) else current | after:
        old, new, now = (contents.get(key, ABSENT) for contents in (before, after, current))
        if _is_same(old, new):
            merged[key] = now
        elif _is_same(old, now):
            merged[key] = new
        else:
            raise conflict(".".join((*path, str(key))))
    return {key: value for key, value in merged.items() if value is not ABSENT}


def _write(target: Any, contents: Any) -> None:
    current = _contents(target)
    if isinstance(target, list):
        target[:] = contents
    elif isinstance(target, set):
        target.symmetric_difference_update(current ^ contents)
    else:
        if isinstance(target, dict) and list(current) != list(contents)[: len(current)]:  # The order has changed.
            target.clear()
            current = {}
        for key in current | contents:
            if (value := contents.get(key, ABSENT)) is not current.get(key, ABSENT):
                assign(target, key, value)
                if isinstance(target, BaseModel):
                    target.model_fields_set.add(key)
