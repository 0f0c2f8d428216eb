"""Records the arguments of calls that need approval or run as function code, so that no replay changes them."""

import copy
import json
from collections import Counter
from collections.abc import Callable
from typing import NoReturn

from pawl._agents.objects import is_equal
from pawl._agents.outputs import ChangedOutput, restore_value, value_record
from pawl._agents.records import has_finished_step
from pawl._agents.steps import Record, identifier
from pawl._calls import invocation_of
from pawl._payload import MASKED_KEY, digest, digest_value, to_json
from pawl._replay import records
from pawl._replay.future import enter
from pawl._replay.records import VALUE, Call

_PREFIX = "arguments."
_START = "/start"  # follows the key of a call in the record of its start

# Returns the arguments of a call after validation, or None if they are invalid or unknown.
Validate = Callable[[], Record | None]


class ApprovedArguments:
    """The recorded arguments of one function. Each input parameter is the input of the call's tool step."""

    def __init__(self) -> None:
        loaded = enter("an agent").machine.matcher.loaded
        self._loaded: dict[str, list[tuple[records.Record, Record]]] = {}  # by call key
        for record in (r for r in loaded if r.kind == VALUE and r.name.startswith(_PREFIX)):
            self._loaded.setdefault((data := json.loads(record.output))["call"], []).append((record, data))
        self._count = sum(map(len, self._loaded.values()))
        self._by_key: dict[str, Record] = {}
        self._pending: dict[str, dict[str, Record]] = {}  # by input digest and call key
        self._originals: dict[str, tuple[str, Record, Validate]] = {}  # by call id
        self._steps: Counter[str] = Counter()  # by call key; a hook may run a call again with other arguments

    def record(self, key: str, input: Record, validate: Validate) -> None:
        """Records the arguments when a call first needs approval. The key identifies the call within the function."""
        if _name(input) in invocation_of("an agent")[1].code.dropped:
            return
        if key not in self._by_key:
            self._by_key[key] = self._load_or_store(key, input, validate)
        if stored := self._by_key[key]:
            self._pending.setdefault(stored["input"], {})[key] = stored
            self._originals[input["id"]] = key, input, validate

    def restore(self, input: Record, validate: Validate) -> Record | None:
        """Returns the arguments for an approved call, or None if no record applies. Stalls if they no longer fit."""
        if not self._pending or not (pending := self._pending.get(input_digest(input))):
            return None
        key, stored = pending.popitem()  # An older call with the same input has been rejected.
        if has_finished_step(input) or (arguments := validate()) is None:
            return None
        return _restore_or_stall(f"approved call {key}", input, arguments, stored)

    def restore_unedited(self, input: Record, arguments: Record) -> Record:
        """Returns the recorded values of the arguments on which an edit of the call has no influence."""
        key, original, validate = self._originals.get(input["id"], ("", input, dict))
        if original == input or original["name"] != input["name"] or has_finished_step(input):
            return {}
        if (unedited := validate()) is None:
            return {}
        recorded = _restore_or_stall(f"approved call {key}", input, unedited, self._by_key[key])
        return {name: recorded[name] for name, value in unedited.items() if is_equal(value, arguments.get(name))}

    def pin(self, key: str, input: Record, arguments: Record) -> Record:
        """Returns the arguments with which a tool in function code has first started. Stalls if they no longer fit."""
        if not arguments or _name(input) in invocation_of("an agent")[1].code.dropped:
            return arguments
        if (start := key + _START) not in self._by_key:
            self._by_key[start] = self._load_or_store(start, input, lambda: arguments)
            if start not in self._loaded:
                return arguments
        if not (stored := self._by_key[start]) or stored["input"] != input_digest(input):
            return arguments
        return _restore_or_stall(f"started call {key}", input, arguments, stored)

    def pin_edited(self, key: str, input: Record, arguments: Record) -> Record:
        """Like pin, but for a tool step. It adds a record only if the arguments differ from the recorded ones."""
        self._steps[key] += 1
        step, finished = f"{key}/{self._steps[key]}", has_finished_step(input)
        if step + _START not in self._loaded:
            if finished or input_digest(self._by_key.get(key, {})) == input_digest(_stored(input, arguments)):
                return arguments
        elif finished:
            self._load_or_store(step + _START, input, lambda: None)
            return arguments
        return self.pin(step, input, arguments)

    def _load_or_store(self, key: str, input: Record, validate: Validate) -> Record:
        branch, name = enter("an agent"), _name(input)
        for record, data in self._loaded.get(key, ()):
            stored = data[MASKED_KEY] if isinstance(data[MASKED_KEY], dict) else {}  # A recording has a placeholder.
            if record.name == name and (not stored or stored["input"] == input_digest(input)):
                branch.machine.call(branch, Call(VALUE, name, record.output, record.digest))
                return stored
        if (arguments := validate()) is None:
            return {}
        # Validation can rename a masked field, so all arguments are masked.
        stored = _stored(input, arguments)
        text = to_json({"call": key, MASKED_KEY: stored})
        branch.machine.call(branch, Call(VALUE, name, text, digest(f"{key}:{self._count}")))
        return stored


def copy_arguments(arguments: Record) -> Record:
    """Returns a deep copy. An argument that cannot be copied, such as an iterator, is shared."""
    copied = {}
    for name, value in arguments.items():
        try:
            copied[name] = copy.deepcopy(value)
        except Exception:  # __deepcopy__ may raise anything.
            copied[name] = value
    return copied


def input_digest(input: Record) -> str:
    return f"{digest_value(input, to_json(input)):x}"


def _stored(input: Record, arguments: Record) -> Record:
    values = {parameter: value_record(value, len(arguments)) for parameter, value in arguments.items()}
    return {"input": input_digest(input), "arguments": values}


def _name(input: Record) -> str:
    return _PREFIX + identifier(str(input["name"]))


def _restore_or_stall(call: str, input: Record, arguments: Record, stored: Record) -> Record:
    recorded = stored["arguments"]
    try:
        if removed := recorded.keys() - arguments.keys():
            raise ChangedOutput(f"the parameter {min(removed)} is missing")
        return {name: restore_value(value, recorded.get(name, {}), name) for name, value in arguments.items()}
    except ChangedOutput as change:
        refuse_changed_arguments(call, input, str(change))


def refuse_changed_arguments(call: str, input: Record, change: str) -> NoReturn:
    branch = enter("an agent")
    reason = (
        f"the {call} of the tool {input['name']} would get different arguments ({change}); "
        "restore the tool's parameters and validators until this execution has finished, or add "
        f'dropped=["{_name(input)}"] to the function if its approvals also cover the new arguments'
    )
    branch.machine.abort(branch, reason, mismatch=True)
