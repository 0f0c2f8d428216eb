"""Compares a payload of a forward-only function with the history of its type. See docs/internals/renamed-fields.md."""

import json
from collections.abc import Callable, Iterable
from functools import lru_cache
from typing import Any

from pawl._declared_fields import RENAME_ADVICE, describe_rename, field_of, list_names, origins_problem
from pawl._envelope import _exact_json, join_object, remove_member, split_object
from pawl._errors import PayloadError
from pawl._payload import Decoder, Signature
from pawl._payload_type import ObjectType, payload_type
from pawl._trigger_metadata import METADATA_NAMES
from pawl._values.tags import TAGS_KEY, Number


class OutdatedWorker(PayloadError):
    """A step must not run, because it would drop an argument that newer code has written."""


class History:
    """A parsed history, as one reader sees it. It is immutable."""

    def __init__(self, text: str, decoder: Decoder, owns: bool) -> None:
        encoded, declared = json.loads(text), payload_type(decoder)
        self.tree = declared.tree
        self.earlier: int = encoded.get("earlier", 0)  # the number of sets that precede the payload
        self.defaults: dict[str, Any] = encoded.get("defaults", {})
        self.accepts_loss: bool = encoded.get("acceptsLoss", False)
        self.sets: list[frozenset[str]] = []  # oldest first
        paths: frozenset[str] = frozenset()
        for change in encoded.get("changes", ()):
            paths = paths.difference(change.get("remove", ())).union(change.get("add", ()))
            self.sets.append(paths)
        self.undeclared = frozenset[str]().union(*self.sets).difference(declared.paths, encoded.get("unrelated", ()))
        self.later: frozenset[str] = frozenset()  # the paths in the sets after the reader's own
        if declared.paths in self.sets:
            self.later = self.later.union(*self.sets[self.sets.index(declared.paths) + 1 :])
        elif owns:
            self.sets.append(declared.paths)
        self._key_endings = {path.rpartition(".")[2] + '"' for path in self.undeclared} if self.tree else set()

    def may_apply_to(self, text: str) -> bool:
        """Reports whether the payload may have an undeclared field. Most payloads then need no second decoding."""
        if not self._key_endings:
            return False
        return any(ending in text for ending in self._key_endings) or "\\u" in text or "\\/" in text

    def replaces(self, a: str, b: str) -> bool:
        """Reports whether each field was declared without the other, and no earlier set without both separates them."""
        only_a = only_b = False
        for index, paths in enumerate(self.sets):
            has_a, has_b = a in paths, b in paths
            if not has_a and not has_b and index < self.earlier:
                only_a = only_b = False
            only_a, only_b = only_a or (has_a and not has_b), only_b or (has_b and not has_a)
            if only_a and only_b:
                return True
        return False


# The last argument means that the reader's type is a version of the described type, and not another program's view.
parse_history = lru_cache(1024)(History)


class _Comparison:
    """The fields of parsed JSON that its reader would misread or drop. It deletes the fields of later code."""

    def __init__(self, data: Any, history: History) -> None:
        self._history = history
        self._unknown: set[str] = set()
        self._missing: set[str] = set()
        self.newer: set[str] = set()  # the deleted fields that did not hold their defaults
        self.stripped = False
        self._visit(data, history.tree, "")

    def rename(self) -> str:
        """Describes the renamed fields, or returns the empty string."""
        return f"{describe_rename(self._unknown, self._missing)}; {RENAME_ADVICE}" if self._unknown else ""

    def loss(self) -> str:
        """Describes the fields of later code that the reader must not drop, or returns the empty string."""
        if not self.newer or self._history.accepts_loss:
            return ""
        names = list_names(self.newer)
        return f"newer code has written the argument {names}, which this worker would drop; deploy the newer code"

    def _visit(self, data: Any, declared: Any, prefix: str) -> None:
        if isinstance(declared, list) and isinstance(data, dict | list):
            items: Iterable[Any] = data.values() if isinstance(data, dict) else data
            for item in items:
                self._visit(item, declared[0], prefix)
        elif isinstance(declared, ObjectType) and isinstance(data, dict):
            for name in list(data):
                if (child := field_of(declared, name)) is not None:
                    self._visit(data[name], child, f"{prefix}{name}.")
                elif prefix + name in self._history.undeclared:
                    self._visit_undeclared(data, declared, prefix, name)

    def _visit_undeclared(self, data: dict[str, Any], declared: ObjectType, prefix: str, name: str) -> None:
        history, path = self._history, prefix + name
        if declared.get("*") == "*":  # A validator receives the raw data, and may convert the field.
            return
        for absent in (key for keys in declared.aliases if data.keys().isdisjoint(keys) for key in keys):
            if history.replaces(path, prefix + absent):
                self._unknown.add(path)
                self._missing.add(prefix + absent)
        if path in history.later and "*" not in declared:
            value, self.stripped = data.pop(name), True
            if path not in history.defaults or not equal_json(value, history.defaults[path]):
                self.newer.add(path)


def equal_json(a: Any, b: Any) -> bool:
    """Compares parsed JSON. Unlike ==, it distinguishes Boolean values from numbers."""
    if isinstance(a, dict) and isinstance(b, dict):
        return a.keys() == b.keys() and all(equal_json(item, b[key]) for key, item in a.items())
    if isinstance(a, list) and isinstance(b, list):
        return len(a) == len(b) and all(map(equal_json, a, b))
    return bool(a == b) and isinstance(a, bool) == isinstance(b, bool)


def renamed_fields(data: Any, history: History) -> str:
    """Describes the renamed fields in parsed JSON, or returns the empty string. It may change the data."""
    return _Comparison(data, history).rename()


@lru_cache(1024)
def history_in(origins: str) -> str:
    """Returns the history in LeasedTask.field_origins, or the empty string."""
    return split_object(origins).get("history", "")


def input_problem(
    signature: Signature, text: str, origins: str, forward_only: bool, warn: Callable[[str], None] | None = None
) -> str:
    """Explains why the input of a function was written for other parameters, or returns the empty string.

    `warn` receives a description of the fields that the function may drop.
    """
    encoded = history_in(origins) if forward_only else ""
    if encoded and (history := parse_history(encoded, signature.input, True)).may_apply_to(text):
        members = {name: value for name, value in split_object(text).items() if name not in METADATA_NAMES}
        found = _Comparison(signature.input.parse(join_object(members), strict=True), history)
        if problem := found.rename():
            return f"the input was written for other code: {problem}"
        if problem := found.loss():
            return problem
        if found.newer and warn:
            warn(f"this code ignores the field {list_names(found.newer)}, which another version reads")
    return origins_problem(signature, text, origins, forward_only, finds_renames=not encoded)


def step_input(signature: Signature, text: str, encoded_history: str) -> str:
    """Returns the input without the fields of later code. Raises PayloadError if the step must not run."""
    if not encoded_history or not (history := parse_history(encoded_history, signature.input, True)).may_apply_to(text):
        return text
    untagged, tags = remove_member(text, TAGS_KEY)
    data = json.loads(signature.input._by_name(untagged, True), parse_float=Number)
    found = _Comparison(data, history)
    if problem := found.rename():
        raise PayloadError(f"the arguments were written for other code: {problem}")
    if problem := found.loss():
        raise OutdatedWorker(problem)
    return join_object({**split_object(_exact_json(data)), TAGS_KEY: tags}) if found.stripped else text
