"""Records the validated arguments of a call that needs approval, so that a deployment cannot change them."""

import copy
import json
from collections.abc import Callable

from pawl._agents.outputs import ChangedOutput, restore_value, value_record
from pawl._agents.records import has_finished_step
from pawl._agents.steps import Record, identifier
from pawl._calls import invocation_of
from pawl._payload import MASKED_KEY, digest, digest_value, to_json
from pawl._replay.future import enter
from pawl._replay.records import VALUE, Call

_PREFIX = "arguments."

# Returns the arguments of a call after validation, or None if they are invalid or unknown.
Validate = Callable[[], Record | None]


class ApprovedArguments:
    """The recorded arguments of one function. Each input parameter is the input of the call's tool step."""

    def __init__(self) -> None:
        loaded = enter("an agent").machine.matcher.loaded
        self._loaded = [(r, json.loads(r.output)) for r in loaded if r.kind == VALUE and r.name.startswith(_PREFIX)]
        self._by_key: dict[str, Record] = {}
        self._pending: dict[str, dict[str, Record]] = {}  # by input digest and call key

    def record(self, key: str, input: Record, validate: Validate) -> None:
        """Records the arguments when a call first needs approval. The key identifies the call within the function."""
        if _name(input) in invocation_of("an agent")[1].code.dropped:
            return
        if key not in self._by_key:
            self._by_key[key] = self._load_or_store(key, input, validate)
        if stored := self._by_key[key]:
            self._pending.setdefault(stored["input"], {})[key] = stored

    def restore(self, input: Record, validate: Validate) -> Record | None:
        """Returns the arguments for an approved call, or None if no record applies. Stalls if they no longer fit."""
        if not self._pending or not (pending := self._pending.get(input_digest(input))):
            return None
        key, stored = pending.popitem()  # An older call with the same input has been rejected.
        if has_finished_step(input) or (arguments := validate()) is None:
            return None
        try:
            return _restore(arguments, stored["arguments"])
        except ChangedOutput as change:
            reason = (
                f"the approved call {key} of the tool {input['name']} would get different arguments ({change}); "
                "restore the tool's parameters and validators until this execution has finished, or add "
                f'dropped=["{_name(input)}"] to the function if its approvals also cover the new arguments'
            )
        branch = enter("an agent")
        branch.machine.abort(branch, reason, mismatch=True)

    def _load_or_store(self, key: str, input: Record, validate: Validate) -> Record:
        branch, name = enter("an agent"), _name(input)
        for record, data in self._loaded:
            stored = data[MASKED_KEY] if isinstance(data[MASKED_KEY], dict) else {}  # A recording has a placeholder.
            if (record.name, data["call"]) == (name, key) and (not stored or stored["input"] == input_digest(input)):
                branch.machine.call(branch, Call(VALUE, name, record.output, record.digest))
                return stored
        if (arguments := validate()) is None:
            return {}
        # Validation can rename a masked field, so all arguments are masked.
        values = {parameter: value_record(value, len(arguments)) for parameter, value in arguments.items()}
        stored = {"input": input_digest(input), "arguments": values}
        text = to_json({"call": key, MASKED_KEY: stored})
        branch.machine.call(branch, Call(VALUE, name, text, digest(f"{key}:{len(self._loaded)}")))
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


def _name(input: Record) -> str:
    return _PREFIX + identifier(str(input["name"]))


def _restore(arguments: Record, recorded: Record) -> Record:
    if removed := recorded.keys() - arguments.keys():
        raise ChangedOutput(f"the parameter {min(removed)} is missing")
    return {name: restore_value(value, recorded.get(name, {}), name) for name, value in arguments.items()}
