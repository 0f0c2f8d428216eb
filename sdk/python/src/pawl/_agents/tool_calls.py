"""Stalls a function if a deployment changes whether one of its earlier tool calls runs."""

import contextlib
import json
from collections import Counter
from collections.abc import Iterable
from typing import NoReturn

from pawl._agents.approved_arguments import ApprovedArguments, Validate
from pawl._agents.single_run import ToolRun, check_results, pause_runs, resumable_run, single_run
from pawl._agents.steps import Record, is_forward_only
from pawl._calls import _recorded, invocation_of
from pawl._payload import digest, digest_value, encode
from pawl._replay.future import enter
from pawl._replay.records import APPROVAL_PREFIX

_SKIPPED, _STARTED = "skippedCalls", "startedCalls"


class ToolCalls:
    """The tool calls of one function. Each model step records which calls of the previous response did not run."""

    def __init__(self) -> None:
        self.arguments = ApprovedArguments()
        self._requests: Counter[str] = Counter()  # Some providers reuse their call ids.
        self._started: set[str] = set()
        self._approvals: set[str] = set()
        records = enter("an agent").machine.matcher.loaded
        outputs = [json.loads(r.output) for r in records if r.name.endswith(".model") and _SKIPPED in r.output]
        self._recorded_skips = {key for output in outputs for key in output.get(_SKIPPED, ())}
        self._recorded_starts = {key for output in outputs for key in output.get(_STARTED, ())}
        self._recorded_approvals = {record.name for record in records if record.name.startswith(APPROVAL_PREFIX)}

    def skipped(self, ids: Iterable[str]) -> Record:
        """Returns the members for the record of a model step that receives the results of these calls."""
        keys = [self._key(id) for id in ids if id in self._requests]
        check_results(keys)
        started = [key for key in keys if key in self._started]
        return {_SKIPPED: [key for key in keys if key not in started], _STARTED: started} if keys else {}

    def receive_response(self, record: Record, skipped: Record, ids: Iterable[str]) -> None:
        """Compares the skipped calls with a model step's record, and notes the calls that its response requests."""
        for key in skipped.get(_SKIPPED, ()):
            if _SKIPPED in record and key not in record[_SKIPPED]:
                _stall(f"the agent now rejects the tool call {key}, which has already run")
        self._requests.update(ids)

    def start(self, id: str, tool: str) -> None:
        """Notes that a tool is about to run."""
        if (key := self._key(id)) in self._recorded_skips:
            _stall(f"the agent now accepts the call {key} of the tool {tool}, but the model has received its rejection")
        self._started.add(key)

    def single_run(self, input: Record) -> contextlib.AbstractContextManager[ToolRun]:
        """Returns the block in which a tool runs, including its step."""
        return single_run(self._key(input["id"]), input)

    def pause(self, input: Record) -> None:
        """Notes that an interrupt has paused the agent before this call has finished."""
        pause_runs(self._key(input["id"]))

    def resumable_run(self, input: Record) -> contextlib.AbstractContextManager[ToolRun]:
        """Like single_run, but for a sub-agent that continues after an approval."""
        return resumable_run(self._key(input["id"]), input)

    def hold_arguments(self, input: Record, validate: Validate) -> None:
        """Records the arguments of any call in a forward-only function, because a hook may wait for its approval."""
        if is_forward_only():
            self.arguments.record(self._key(input["id"]), input, validate)

    def pin_arguments(self, input: Record, arguments: Record) -> Record:
        """Returns the arguments for a tool that runs as function code, which are those of its first start."""
        return self.arguments.pin(self._key(input["id"]), input, arguments)

    def pin_edited_arguments(self, input: Record, arguments: Record) -> Record:
        """Returns the arguments for a tool step. In a forward-only function, its retries keep a reviewer's edits."""
        return self.arguments.pin_edited(self._key(input["id"]), input, arguments) if is_forward_only() else arguments

    def require_approval(self, input: Record, validate: Validate) -> None:
        """Records that a call waits for a decision. The matcher stalls any replay that does not reach this record."""
        self.arguments.record(key := self._key(input["id"]), input, validate)
        if key in self._approvals:
            return
        self._approvals.add(key)
        if (name := f"{APPROVAL_PREFIX}{digest(key):x}") not in self._recorded_approvals:
            unused = {record.digest for record in enter("an agent").machine.matcher.unused_effects()}
            if key in self._recorded_starts or digest_value(input, encode(input)) in unused:
                _stall(f"the call {key} of the tool {input['name']} now needs approval, but it has already run")
        _recorded(name, True)

    def record_decision(self, ids: Iterable[str]) -> None:
        """Records which calls one decision applies to, and their order."""
        _recorded(f"{APPROVAL_PREFIX}{digest(json.dumps([self._key(id) for id in ids])):x}", True)

    def _key(self, id: str) -> str:
        return id if self._requests[id] == 1 else f"{id}#{self._requests[id]}"


def tool_calls() -> ToolCalls:
    """Returns the tool calls of the calling function."""
    adapters = invocation_of("an agent")[1].adapters
    calls: ToolCalls = adapters.get(ToolCalls) or adapters.setdefault(ToolCalls, ToolCalls())
    return calls


def _stall(reason: str) -> NoReturn:
    branch = enter("an agent")
    advice = "restore the earlier tools, parameters and approval rules until this execution has finished"
    branch.machine.abort(branch, f"{reason}; {advice}", mismatch=True)
