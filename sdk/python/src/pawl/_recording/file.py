"""Reads a recording, and compares payloads with the recorded ones."""

import json
import os
from collections.abc import Collection, Iterator
from decimal import Decimal
from pathlib import Path
from typing import Any

from pawl._context import freeze_context
from pawl._envelope import _exact_json
from pawl._payload import digest
from pawl._replay.records import RULES
from pawl._values.tags import TAGS_KEY, Number
from pawl.api.v1.call_pb2 import BranchLevel
from pawl.api.v1.function_pb2 import CallKind, RecordedCall

_FORMAT, _FORMAT_VERSION = "pawl.recording", 2
_CONVERTED_FIELDS = ("kind", "digest", "input", "output", "branch")
_COPIED_FIELDS = [field for field in RecordedCall.DESCRIPTOR.fields if field.name not in _CONVERTED_FIELDS]
_MAX_QUOTED = 80  # characters of a value in a difference
_MISSING = object()

Source = str | os.PathLike[str] | bytes


class Recording:
    """One execution of a function. Its payloads are JSON texts, and the reference name "" means the execution."""

    def __init__(self, data: dict[str, Any]) -> None:
        execution, calls = data["execution"], data["calls"]
        self.id, self.name, self.version = str(execution["id"]), str(execution["name"]), int(execution["version"])
        self.status, self.entries = str(execution["status"]), int(data["entries"])
        self.rules = RULES[data["rules"]] if data.get("rules") else None
        self.is_function = bool(execution.get("function"))
        self.input, self.output = _payload(execution, "input") or "{}", _payload(execution, "output")
        self.context = freeze_context(execution.get("context") or {})
        self.calls = {call.ref: call for call in map(_recorded_call, calls)}
        self.inputs = {call["ref"]: _payload(call, "input") for call in calls}
        self.keys: dict[str, str] = {call["ref"]: call.get("key", "") for call in calls}
        self.without_digest = {call["ref"] for call in calls if "digest" not in call}
        self.masked: dict[str, set[str]] = {}
        for item in data.get("masked", ()):
            if not item.get("serial"):
                self.masked.setdefault(item["ref"], set()).add(item["path"])
        if self.status == "COMPLETED":
            self._use_function_output(data)

    def _use_function_output(self, data: dict[str, Any]) -> None:
        """Prefers the function's own result, because outputParameters may have replaced the execution's output."""
        last = next((attempt for attempt in reversed(data["attempts"]) if attempt["ref"] == "$function"), None)
        if last is not None and "output" in last:
            self.output = _payload(last, "output")
            paths = (item["path"] for item in data.get("masked", ()) if item.get("serial") == last["serial"])
            self.masked.setdefault("", set()).update(paths)

    def difference(self, ref: str, root: str, actual: str, recorded: str, ignored: Collection[str] = ()) -> str:
        """Describes the first difference outside the masked and ignored paths, or returns the empty string."""
        if actual == recorded:
            return ""
        skipped = {*self.masked.get(ref, ()), *ignored, f"{root}.{TAGS_KEY}"}
        return next(_differences(root, _parse(actual or "{}"), _parse(recorded or "{}"), skipped), "")


def read_recording(source: Source, execution_id: str) -> Recording:
    """Returns the execution with this id, or the root if the id is empty. Raises ValueError for an invalid file."""
    name, text = ("the data", source) if isinstance(source, bytes) else (os.fspath(source), Path(source).read_bytes())
    try:
        data = _parse(text)
    except ValueError as error:
        raise ValueError(f"{name} is not a valid recording: {error}") from None
    if not isinstance(data, dict) or data.get("format") != _FORMAT:
        raise ValueError(f"{name} is not a recording; create one with `pawl execution record ID`")
    if (version := data.get("formatVersion")) not in range(1, _FORMAT_VERSION + 1):
        if not isinstance(version, int) or version < 1:
            raise ValueError(f"{name} is not a valid recording: formatVersion {version!r} is not a positive integer")
        raise ValueError(f"{name} has formatVersion {version}, but this SDK reads up to {_FORMAT_VERSION}; upgrade it")
    try:
        candidates = (data, *data.get("children", ()))
        recording = next((Recording(c) for c in candidates if execution_id in ("", c["execution"]["id"])), None)
    except (AttributeError, KeyError, TypeError, ValueError) as error:
        raise ValueError(f"{name} is not a valid recording: {error!r}") from None
    if recording is None:
        raise ValueError(f"{name} does not contain the execution {execution_id}; record it with its children")
    if not recording.is_function:
        raise ValueError(f"{recording.name} is not a function; use `pawl definition test --recording` for a workflow")
    return recording


def _parse(text: str | bytes) -> Any:
    return json.loads(text, parse_float=Number)


def _payload(owner: dict[str, Any], member: str) -> str:
    return "" if owner.get(member) is None else _exact_json(owner[member])


def _recorded_call(data: dict[str, Any]) -> RecordedCall:
    fields = {field.name: data[field.json_name] for field in _COPIED_FIELDS if field.json_name in data}
    fields.update(kind=CallKind.Value(f"CALL_KIND_{data['kind']}"), output=_payload(data, "output"))
    if "digest" in data:  # Otherwise the input is masked.
        fields.update(input=_payload(data, "input"), child_key=data.get("key", ""))
    names = {field.json_name: field.name for field in BranchLevel.DESCRIPTOR.fields}
    fields["branch"] = [{names[key]: level[key] for key in level if key in names} for level in data.get("branch", ())]
    # A masked call gets a unique digest, which the matcher gives to the call with the same input.
    return RecordedCall(digest=int(data["digest"]) if "digest" in data else digest(f"masked {data['ref']}"), **fields)


def _differences(path: str, actual: Any, recorded: Any, skipped: Collection[str]) -> Iterator[str]:
    if path in skipped:
        return
    if isinstance(actual, list) and isinstance(recorded, list):
        actual, recorded = dict(enumerate(actual)), dict(enumerate(recorded))
    if isinstance(actual, dict) and isinstance(recorded, dict):
        for key in recorded | actual:
            yield from _differences(f"{path}.{key}", actual.get(key, _MISSING), recorded.get(key, _MISSING), skipped)
    elif _exact(actual) != _exact(recorded) or isinstance(actual, bool) != isinstance(recorded, bool):
        yield f"{path} is {_quote(actual)}, but was {_quote(recorded)}"


def _exact(value: Any) -> Any:
    return Decimal(value.digits) if isinstance(value, Number) else value


def _quote(value: Any) -> str:
    text = "missing" if value is _MISSING else _exact_json(value)
    return text if len(text) <= _MAX_QUOTED else text[:_MAX_QUOTED] + "…"
