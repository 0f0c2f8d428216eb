"""Records the types that a value loses in JSON, such as a Decimal in an unannotated dict or an int in a float field.

The SDK's payload tags only select among the classes of an annotation. These tags name the class instead.
They use the same keys as the data, so maskedFields also hides the keys inside a masked field.
"""

import contextlib
import copy
import functools
import json
import sys
from collections import Counter, OrderedDict, defaultdict
from datetime import datetime, timezone
from decimal import Decimal
from pathlib import PurePath
from typing import Any
from zoneinfo import ZoneInfo

from pawl._agents.object_details import CLASS, PARTS
from pawl._agents.objects import assign, children_of, is_data, is_equal
from pawl._agents.shared_data import SCALARS
from pawl._payload import MASKED_VALUE, decoder_of, message_of, to_json
from pawl._replay.future import enter
from pawl._values.shape import is_record

Tags = dict[str, Any]

_KEY = "$key"  # the tags of a dictionary key
_EXPONENT = "$exponent"  # restores the trailing zeros of a Decimal in a float field
_ZONE = "$zone"  # the name of a time zone, or the empty string for a fixed offset
_FACTORY = "$factory"  # the default_factory of a defaultdict
_BUILTIN_FACTORIES = {"dict": dict, "None": None}  # _find_class does not accept these.
_SEQUENCES = (list, tuple, set, frozenset)
_COLLECTIONS = (*_SEQUENCES, OrderedDict, Counter)


def find_tags(value: Any, decoded: Any) -> Tags | None:
    """Returns the tags that convert a decoded value to the original, or None if that is impossible."""
    try:
        tags = _compare(value, decoded)
        return tags if is_equal(_restore(decoded, tags), value) else None
    except Exception:  # A validator or a comparison may raise anything.
        return None


def apply_tags(decoded: Any, tags: Any, tool: str) -> Any:
    """Returns the original value. It stalls the function if a class is missing or rejects the data."""
    try:
        return _restore(decoded, tags)
    except Exception as error:  # A validator may raise anything.
        reason = f"cannot restore a recorded value of the tool {tool}: {message_of(error)}"
    branch = enter("an agent")
    branch.machine.abort(branch, f"{reason}; restore its class, and import it at module level", mismatch=True)


def pack_value(value: Any) -> dict[str, Any]:
    """Returns JSON from which unpack_value restores the value exactly. Raises TypeError if there is none."""
    if not is_data(value) or (tags := find_tags(value, plain := json.loads(to_json(value)))) is None:
        raise TypeError(f"a {type(value).__name__} cannot be recorded")
    return {"value": plain, **({"tags": tags} if tags else {})}


def unpack_value(data: dict[str, Any], tool: str) -> Any:
    return apply_tags(data["value"], data.get("tags"), tool)


def factory_name(value: defaultdict[Any, Any]) -> str | None:
    """Returns the name of the default_factory, or None if a replay cannot restore it, as for a lambda."""
    factory: Any = value.default_factory
    for name, builtin in _BUILTIN_FACTORIES.items():
        if factory is builtin:
            return name
    with contextlib.suppress(AttributeError, LookupError):
        if _find_class(name := f"{factory.__module__}:{factory.__qualname__}") is factory:
            return name
    return None


def _compare(value: Any, decoded: Any) -> Tags:
    tags: Tags = {}
    if (cls := type(value)) is not type(decoded) and (_is_collection(cls) or _is_decodable(cls)):
        tags[CLASS] = f"{cls.__module__}:{cls.__qualname__}"
        if not _is_collection(cls):
            decoded = decoder_of(cls).exact(to_json(decoded))
    if cls is defaultdict and (factory := factory_name(value)):
        tags[_FACTORY] = factory
    if isinstance(value, Decimal) and str(value) != str(decoded):
        tags[_EXPONENT] = value.as_tuple().exponent
    has_zone = isinstance(value, datetime) and isinstance(value.tzinfo, ZoneInfo | timezone)
    if has_zone and type(value.tzinfo) is not type(decoded.tzinfo):
        tags[_ZONE] = getattr(value.tzinfo, "key", "")
    parts = {key: part for key, part in _compare_parts(value, decoded).items() if part}
    return {**tags, PARTS: parts} if parts else tags


def _compare_parts(value: Any, decoded: Any) -> dict[str, Tags]:
    if isinstance(value, dict):
        parts, keys = {}, {key: key for key in decoded}  # A TypedDict may reorder its keys.
        for key, same_position in zip(value, decoded, strict=True):
            decoded_key = keys.get(key, same_position)
            part = parts[str(decoded_key)] = _compare(value[key], decoded[decoded_key])
            if key_tags := _compare(key, decoded_key):
                part[_KEY] = key_tags
        return parts
    if isinstance(value, _SEQUENCES) or is_record(type(value)):
        originals = children_of(list(value) if isinstance(value, _SEQUENCES) else value)
        return {key: _compare(originals[key], item) for key, item in children_of(decoded).items()}
    return {}


def _restore(value: Any, tags: Any) -> Any:
    if not isinstance(tags, dict):  # The tags are absent or masked.
        return value
    cls = _find_class(tags[CLASS]) if CLASS in tags else type(value)
    if CLASS in tags and not _is_collection(cls):
        try:
            value = decoder_of(cls).exact(to_json(value))
        except Exception:
            if MASKED_VALUE not in to_json(value):
                raise
            return value
    if _EXPONENT in tags:
        value = value.quantize(Decimal(1).scaleb(tags[_EXPONENT]))
    if _ZONE in tags:
        value = value.astimezone(ZoneInfo(tags[_ZONE]) if tags[_ZONE] else timezone(value.utcoffset()))
    if PARTS in tags:
        value = _restore_parts(value, tags[PARTS])
    if (name := tags.get(_FACTORY)) and isinstance(value, dict):
        return defaultdict(_BUILTIN_FACTORIES[name] if name in _BUILTIN_FACTORIES else _find_class(name), value)
    if _is_collection(cls) and type(value) is not cls:
        return tuple.__new__(cls, value) if issubclass(cls, tuple) else cls(value)
    return value


def _restore_parts(value: Any, parts: Tags) -> Any:
    if isinstance(value, list | tuple):
        return [_restore(item, parts.get(str(index))) for index, item in enumerate(value)]
    restored = copy.copy(value)
    if isinstance(value, dict):
        restored.clear()
        for key, item in value.items():
            part = parts.get(str(key))
            restored[_restore(key, part.get(_KEY)) if isinstance(part, dict) else key] = _restore(item, part)
    else:
        for name, item in children_of(value).items():
            assign(restored, name, _restore(item, parts.get(name)))
    return restored


def _find_class(name: str) -> Any:
    """Returns an imported data class. Recorded data must not be able to import a module or select other code."""
    module, _, path = name.partition(":")
    cls: Any = functools.reduce(lambda owner, key: getattr(owner, key, None), path.split("."), sys.modules.get(module))
    if not isinstance(cls, type) or not (_is_collection(cls) or _is_decodable(cls)):
        raise LookupError(f"the class {name} was not found")
    return cls


def _is_collection(cls: type) -> bool:
    return cls in _COLLECTIONS or issubclass(cls, tuple)


def _is_decodable(cls: type) -> bool:
    return issubclass(cls, (*SCALARS, bytes, PurePath)) or is_record(cls)
