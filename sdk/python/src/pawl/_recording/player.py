"""Runs a function against its recording."""

import contextlib
import difflib
import threading
from collections.abc import Callable, Collection, Iterable, Mapping
from typing import Any

from pawl._envelope import join_object, split_object, unwrap
from pawl._errors import PayloadError
from pawl._payload import decoder_of, encode_signal
from pawl._recording.file import Recording, Source, read_recording
from pawl._recording.live import run_live
from pawl._recording.matcher import COMPARED, Overrides, RecordingMatcher
from pawl._recording.outcome import Replay, ReplayCall, Status
from pawl._replay.entity_state import ENTITY_KEY, ENTITY_RECORD
from pawl._replay.foreign_threads import watch_threads
from pawl._replay.guards import guard_strict_functions
from pawl._replay.invocation import Code, Invocation, silence_replays
from pawl._replay.records import (
    AGAIN,
    CANCELED,
    CANCELLATION,
    COMPLETED,
    DROPPED,
    INSTANT,
    OPEN,
    REQUEST,
    VALUE,
    Call,
    Record,
)
from pawl._replay.rules import under_rules
from pawl._resources import ResourceOption, Resources
from pawl._targets import Step, declares
from pawl._values.tags import TAGS_KEY
from pawl._worker.job import StepCode
from pawl._worker.registration import Declaration, collect, expand
from pawl.api.v1.function_pb2 import RecordedCall

_MAX_LIVE_CALLS = 1000  # beyond the number of recorded calls, so that a looping agent stops
_MAX_LISTED = 5  # names or paths in a message
_STATUSES: dict[str, Status] = {
    "return": "completed",
    "fail": "failed",
    "canceled": "canceled",
    "continue": "continued",
}
_STOPPED = ("TERMINATED", "TIMED_OUT")


def replay(
    recording: Source,
    /,
    *declarations: Declaration | type,
    results: Mapping[str, Any] | None = None,
    input: Mapping[str, Any] | None = None,
    live: Iterable[Step[..., Any, Any] | str] = (),
    break_at: str = "",
    execution: str = "",
    resources: ResourceOption = (),
) -> Replay:
    """Runs a function against a recording, without a server. It shows the function's logs, and has no time limit.

    After a changed result or input, the replay stops at the first effect whose arguments have no record. Later inline
    steps also count as new, because their captured values are unknown. Filling in masked values is not a change.

    Args:
        recording: The path of a file from `pawl execution record`, or the bytes from `Execution.record`.
        *declarations: The steps, functions and entity classes. The default is all that are declared.
        results: Replaces the whole results of calls, by reference name.
        input: Replaces the function's arguments, by name.
        live: The steps that really run, or their names. Each call runs once, without retries or middleware.
            The tool calls of an agent then match their records without their call ids.
        break_at: A reference name. The replay calls `breakpoint()` when the function makes that call.
        execution: The id of a descendant in the file. The default is the recorded execution itself.
        resources: The resources of the live steps, as in `Worker`.

    Raises:
        OSError: The file cannot be read.
        ValueError: The file is invalid, its function is not declared, or an option has an unknown name.
        RuntimeError: The caller blocks the event loop that a live step needs. Use `asyncio.to_thread`.
    """
    recorded, items = read_recording(recording, execution), expand(declarations)
    live = [live] if isinstance(live, str) else list(live)
    steps, functions = collect([*items, *(step for step in live if isinstance(step, Step))])
    if (code := functions.get(f"{recorded.name}.v{recorded.version}")) is None:
        raise ValueError(f"version {recorded.version} of {recorded.name} is not declared; import its module first")
    overrides = Overrides({step if isinstance(step, str) else step.name for step in live})
    _require_known("live", overrides.live, "a declared step", {step.name for step in steps.values()})
    _require_known("break_at", filter(None, [break_at]), "a recorded call", recorded.calls)
    if input is not None:
        _replace_input(recorded, code, input, overrides)
    _replace_results(recorded, results or {}, overrides)
    if code.entity is not None and ENTITY_RECORD not in recorded.calls:
        return Replay("waiting", reason="the method has not obtained the lock of its entity")
    silence_replays()
    watch_threads()
    code = under_rules(code, recorded.rules)
    guard_strict_functions([code])
    matcher = RecordingMatcher(declares(steps, functions.values()), code.dropped, recorded, overrides, break_at)
    return _Player(code, recorded, overrides, matcher).play(steps, Resources(resources))


def _require_known(option: str, names: Iterable[str], kind: str, known: Collection[str]) -> None:
    for name in names:
        if name not in known:
            closest = ", ".join(difflib.get_close_matches(name, known, _MAX_LISTED, cutoff=0)) or "none"
            raise ValueError(f"{option} names {name!r}, which is not {kind}; closest matches: {closest}")


def _replace_input(recording: Recording, code: Code, input: Mapping[str, Any], overrides: Overrides) -> None:
    text = code.signature.input.encode(code.signature.bind((), dict(input)), raw=True)
    if code.entity is not None:
        text = join_object({**split_object(text), ENTITY_KEY: split_object(recording.input).get(ENTITY_KEY, "")})
    overrides.supplied.add("")
    if recording.difference("", "input", text, recording.input):
        overrides.changed.add("")
    recording.input = text


def _replace_results(recording: Recording, results: Mapping[str, Any], overrides: Overrides) -> None:
    without_result = INSTANT - {VALUE} | {CANCELLATION}
    refs = [ref for ref, call in recording.calls.items() if call.kind not in without_result and not call.compensation]
    _require_known("results", results, "a recorded call with a result", refs)
    for ref, value in results.items():
        call, output = recording.calls[ref], encode_signal(value)
        if call.kind == REQUEST:
            output = join_object(dict(zip(("payload", TAGS_KEY), unwrap(output), strict=True)))
        overrides.supplied.add(ref)
        if call.outcome != COMPLETED or recording.difference(ref, "output", output, call.output):
            overrides.changed.add(ref)
        if not call.entry and call.kind != VALUE:
            call.entry = recording.entries = recording.entries + 1
        call.outcome, call.output, call.reason = COMPLETED, output, ""


class _Player:
    """Drives one run from the caller's thread, and compares its outcome with the recording."""

    def __init__(self, code: Code, recording: Recording, overrides: Overrides, matcher: RecordingMatcher) -> None:
        self._code, self._recording, self._overrides, self._matcher = code, recording, overrides, matcher
        calls = list(recording.calls.values())
        cancellations = {call.name for call in calls if call.kind == CANCELLATION}
        self._forced = "stop" in cancellations
        stopped = recording.status in _STOPPED
        matcher.truncated = recording.status in ("RUNNING", "PAUSED") or self._forced or (stopped and not cancellations)
        if stopped or overrides.active:  # The code may wait for a call that was dropped when the execution ended.
            for call in calls:
                if call.outcome == DROPPED and call.ref + AGAIN not in recording.calls:
                    call.outcome, call.entry = OPEN, 0
        invocation = Invocation(code, recording.id, recording.input, calls, recording.entries, matcher)
        invocation.context, invocation.logs_replay = recording.context, True
        self._machine, self._idle = invocation.machine, threading.Event()
        self._machine.arrivals.offline = True
        self._machine.rules = recording.rules or self._machine.rules
        self._machine.on_idle, matcher.pause = self._idle.set, self._pause

    def play(self, steps: Mapping[str, StepCode], resources: Resources) -> Replay:
        machine, matcher = self._machine, self._matcher
        remaining = len(self._recording.calls) + _MAX_LIVE_CALLS
        self._until_idle(machine.run)
        try:
            while matcher.live_calls and not matcher.diverged and not machine.stopping:
                calls, matcher.live_calls = matcher.live_calls, []
                if (remaining := remaining - len(calls)) < 0:
                    machine.stall(f"the replay makes over {_MAX_LIVE_CALLS} more live calls than the recording has")
                    break
                for call, matched in calls:
                    if (record := matched or machine.journal.open.get(call.ref)) is not None:
                        self._complete_live(steps[call.name], call, record, resources)
                self._until_idle(machine.run)
            return self._outcome()
        finally:
            if self._idle.is_set():  # Otherwise Ctrl+C has interrupted the wait, and the code still runs.
                self._until_idle(machine.unload)

    def _pause(self) -> None:
        self._machine.horizon = 0

    def _until_idle(self, start: Callable[[], bool]) -> None:
        self._idle.clear()
        if not start():
            self._idle.set()
        self._idle.wait()

    def _complete_live(self, step: StepCode, call: Call, record: Record, resources: Resources) -> None:
        """Runs a step. Its result keeps the recorded position in the journal, if there is one."""
        if record.dropped or record.outcome == CANCELED or record.ref in self._overrides.supplied:
            return
        journal, result = self._machine.journal, RecordedCall(ref=record.ref, outcome=CANCELED)
        if not call.interrupted:
            result = run_live(step, call, record.ref, self._recording, resources)
        if self._recording.difference(record.ref, "output", result.output, record.output):
            self._matcher.live_result_changed = True
        result.entry, result.deliver_at = record.entry or journal.known + 1, record.deliver_at
        record.take_result(result)
        journal.update([result])

    def _outcome(self) -> Replay:
        machine, matcher, ending = self._machine, self._matcher, self._machine.ending
        outcome = Replay("waiting") if ending is None else Replay(_STATUSES[ending.kind], reason=ending.reason)
        outcome.new_calls = [ReplayCall(c.ref, c.name, decoder_of(Any).decode(c.input)) for c in matcher.new_calls]
        outcome.differences = matcher.differences
        if machine.fault:
            outcome.status, outcome.error = "stalled", machine.fault_error
            outcome.reason = machine.fault + self._masking_advice()
            outcome.differences.insert(0, f"the function stalls: {outcome.reason}")
            return outcome
        if ending is not None and ending.kind == "return":
            outcome.result = decoder_of(Any).decode(ending.payload)
            with contextlib.suppress(PayloadError):  # A masked value may not fit the type.
                outcome.result = self._code.signature.result.decode(ending.payload)
        unused = (r for r in matcher.loaded if r.future is None and r.kind in COMPARED and not r.after_failure)
        outcome.differences += [f"the function does not make the recorded call {record.ref}" for record in unused]
        if difference := self._ending_difference(outcome):
            outcome.differences.append(difference + self._masking_advice())
        return outcome

    def _ending_difference(self, outcome: Replay) -> str:
        recording, ending = self._recording, self._machine.ending
        if self._forced or (self._matcher.truncated and (ending is None or not self._matcher.past())):
            return ""
        if recording.status in _STOPPED and outcome.status in ("waiting", "canceled"):
            return ""
        if ending is None or outcome.status.upper() != recording.status:
            reason = f": {outcome.reason}" if outcome.reason else ""
            return f"the status is {outcome.status}, but was {recording.status.lower()}{reason}"
        result = self._code.signature.result
        if outcome.result is not None and not result.shape.is_plain:
            with contextlib.suppress(PayloadError):  # The JSON of equal sets differs between processes.
                if result.decode(recording.output) == outcome.result:
                    return ""
        return recording.difference("", "output", ending.payload, recording.output)

    def _masking_advice(self) -> str:
        """Returns a suffix that names the masked values which the function has received, newest first."""
        received = [r.ref for r in self._matcher.loaded if r.delivered or (r.future and r.kind == VALUE)]
        places = [
            f'{path} in results["{ref}"]' if ref else f"{path} in input"
            for ref in (*reversed(received), ENTITY_RECORD, "")
            if ref not in self._overrides.supplied
            for path in sorted(self._recording.masked.get(ref, ()))
            if path.startswith("output" if ref else "input")
        ]
        return f"; if a masked value is the cause, supply {', '.join(places[:_MAX_LISTED])}" if places else ""
