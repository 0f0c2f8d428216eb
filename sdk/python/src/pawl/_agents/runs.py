"""Records the end of each agent run, so that a replay gets the same outcome or stalls before any effect."""

import contextlib
import contextvars
import functools
import json
from collections import Counter
from collections.abc import Awaitable, Callable, Iterable, Iterator
from typing import Any, NoReturn, TypeVar

from pawl._agents.billing import Bill
from pawl._agents.context import context_digest
from pawl._agents.outputs import ChangedOutput, output_record, restore_output
from pawl._agents.provider_errors import add_error_class, end_retries_of_permanent_errors
from pawl._agents.records import prompt_hash
from pawl._agents.run_history import RunHistory, RunOrder
from pawl._agents.single_run import note_effect, note_sub_agent_error
from pawl._agents.steps import (
    AgentSteps,
    Record,
    call_step,
    check_context,
    in_function_code,
    is_forward_only,
    usage_record,
)
from pawl._calls import invocation_of
from pawl._context import NEEDS_IN_FUNCTION
from pawl._errors import CallError, Canceled, StepFailed
from pawl._inline import raises_errors, with_ref_tag
from pawl._payload import MASKED_KEY, causes_of, digest, digest_value, encode, explain, to_json
from pawl._replay import records
from pawl._replay.branches import Branch, current_branch
from pawl._replay.future import enter
from pawl._replay.matcher import Matcher
from pawl._replay.records import COMPLETED, EFFECTS, FINISHED_RUN, INSTANT, STEP, VALUE, Call, Promise, Stall
from pawl._replay.results import entry_of

T = TypeVar("T")

_USAGE_TAG = "usage"  # marks a call of the model step that only reports the tokens of sub-agents
_current: contextvars.ContextVar["AgentRun | None"] = contextvars.ContextVar("pawl.agent_run", default=None)


class AgentRun:
    """One run of an agent in function code. Only the first call of finish, pause or fail has an effect.

    Attributes:
        parent: The run whose tool, hook or guardrail has started this one, or None.
    """

    def __init__(self, steps: AgentSteps, context: Any = None) -> None:
        check_context(steps.name, context)
        self.steps, self.context = steps, context
        self.parent: AgentRun | None = current_run()
        self.ended = False
        self.address = enter("an agent").scope.address
        self.fingerprint = 0  # a short hash of the first request
        self.next_turn = 0  # the digest that a further model call would have
        self._runs, self._name = _runs(), f"end.{steps.name}"
        self._position = self._runs.next_position(self)
        self._first: Promise | None = None  # the first model call
        self._last: Promise | None = None
        self._newest: records.Record | None = None  # the newest recorded call that the run has used
        self._continued = False  # The run has made a new model call or tool call.

    @contextlib.contextmanager
    def active(self) -> Iterator[None]:
        """Attributes the calls of a with block, and of the tasks that it creates, to this run."""
        previous = _current.get()
        _current.set(self)
        try:
            yield
        finally:
            _current.set(previous)

    @property
    def last_ref(self) -> str:
        """The reference name of the latest model call, or the empty string."""
        return _ref(self._last)

    def restore(self, output: T) -> T:
        """Returns the recorded output if the run has ended with its latest response, and otherwise the argument."""
        end = self._recorded_end()
        if end is None or end.get("last", "") != self.last_ref:
            return output
        try:
            return restore_output(output, end)
        except ChangedOutput as change:
            self._stall(f"returns a different output ({change})")

    def finish(self, output: T) -> T:
        """Ends the run, and returns the output that the function must receive."""
        if self.ended:
            return output
        response = self._last.record.output if self._last and self._last.record else ""
        self._end({} if self._recorded_end() else output_record(output, response), "returns an output")
        return self.restore(output)

    def pause(self, call_ids: Iterable[str | None]) -> None:
        """Ends a run whose tool calls wait for approvals or external results."""
        self._end({"pendingCalls": sorted(map(str, call_ids))}, "waits for other tool calls")

    def fail(self, error: BaseException) -> None:
        """Ends the run with an error. A cancellation is not recorded, because the agent has not decided it."""
        note_sub_agent_error(error)
        branch, errors = current_branch.get(), [error, *causes_of(error)]
        canceled = not isinstance(error, Exception) or any(isinstance(item, Canceled) for item in errors)
        if canceled or branch is None or branch.machine.stopping:
            self.ended = True
            return
        outcome: Record = {"error": type(error).__name__}
        if failure := next((item for item in errors if isinstance(item, CallError)), None):
            outcome |= {"failedCall": failure.ref, "entry": entry_of(failure)}
        self._end(outcome, f"raises {explain(error)}")

    def observe(self, call: Call, promise: Promise, nested: bool) -> None:
        """Checks a call of this run, or of a nested run, against the recorded end."""
        end, is_model = self._recorded_end(), not nested and _is_step(call, self.steps.model.name)
        if end is not None and is_model and end.get("last", "") == self.last_ref:
            self._stall("calls the model again")
        # A retry deletes the calls that a failure has kept from starting, so those can be new in unchanged code.
        if end is not None and call.queued and call.kind in EFFECTS and "failedCall" not in end:
            self._stall(f"makes the new call {call.ref}")
        if is_model:
            self._first, self._last = self._first or promise, promise
            if self._first is promise:
                self._runs.order.start(self.steps.name, self.fingerprint, promise)
        if not call.queued and promise.record is not None:
            if self._newest is None or promise.record.id > self._newest.id:
                self._newest = promise.record
        elif not (nested or self._continued) and (is_model or _is_step(call, f"{self.steps.name}.tool")):
            self._continued = True
            self._check_later_calls(f"makes the new call {call.ref}", calls_model=is_model)

    def _recorded_end(self) -> Record | None:
        found = self._runs.history.end(self._name, _ref(self._first) or self._position)
        return None if found is None else found.data

    def _end(self, outcome: Record, behavior: str) -> None:
        if self.ended:
            return
        self.ended, key = True, _ref(self._first) or self._position
        branch, history = enter("an agent"), self._runs.history
        if (end := history.end(self._name, key)) is not None:
            if any(end.data.get(member) != outcome.get(member) for member in ("error", "pendingCalls")):
                self._stall(behavior)
            if end.data.get("last", "") != self.last_ref:
                self._stall(f"{behavior} before the recorded call {end.data.get('last')}")
            branch.machine.call(branch, Call(VALUE, self._name, end.record.output, end.record.digest))
        elif history.applies(self._name):
            call = Call(VALUE, self._name, to_json(self._identity() | outcome), history.new_digest(key))
            self._check_next_turn(behavior)
            if "error" in outcome:
                self._check_later_calls(behavior, only_on_failure=True)
                self._runs.unsent_errors.append(call)
            elif self._first is not None:
                branch.machine.call(branch, call)

    def _identity(self) -> Record:
        if self._last is None or (last := self._last.record) is None:
            return {"run": self._position}
        return {"first": _ref(self._first), "last": last.ref, "entry": last.entry if last.delivered else 0}

    def _check_later_calls(self, behavior: str, calls_model: bool = False, only_on_failure: bool = False) -> None:
        """Protects a run without an end record. A later call that the code does not reach shows another outcome."""
        history, newest = self._runs.history, self._newest
        if newest is None or not history.applies(self._name):
            return
        asks_again = calls_model and newest.name == self.steps.model.name and not newest.retried

        def check(last_id: int) -> None:
            if only_on_failure and not history.function_fails:
                return
            if later := history.unused_after(newest, self.address, last_id, states=asks_again):
                raise Stall(self._reason(f"{behavior} instead of reaching the recorded call {later.ref}"))

        self._runs.checks.append(check)

    def _check_next_turn(self, behavior: str) -> None:
        """Protects a run without an end record from accepting a response that earlier code has rejected."""
        if self._continued or (newest := self._newest) is None:
            return

        def check(last_id: int) -> None:
            for later in self._runs.history.unused_calls(self.steps.model.name, self.next_turn):
                if newest.id < later.id <= last_id and self._runs.history.is_skipped(later, self.address):
                    raise Stall(self._reason(f"{behavior} before the recorded call {later.ref}"))

        self._runs.checks.append(check)

    def _reason(self, behavior: str) -> str:
        return (
            f"{FINISHED_RUN} {self.steps.name} now {behavior}; restore its output type, validators, limits and "
            "approval rules, or keep them for open executions by calling pawl.since before the run"
        )

    def _stall(self, behavior: str) -> NoReturn:
        branch = enter("an agent")
        branch.machine.abort(branch, self._reason(behavior), mismatch=True)


class _Runs:
    """The agent runs of one function. The machine reports every call to it."""

    def __init__(self, matcher: Matcher, history: RunHistory) -> None:
        self.history, self.order = history, RunOrder(history)
        self.checks: list[Callable[[int], None]] = []  # They run before the next calls are sent.
        # An error is recorded only if the function continues. Otherwise a retry may resume the run with a higher limit.
        self.unsent_errors: list[Call] = []
        self.delegated: dict[str, Counter[str]] = {}  # the tokens that each agent's next model call must report
        self._started: Counter[str] = Counter()
        matcher.observer = self

    def next_position(self, run: AgentRun) -> str:
        """Returns the identity of a run that has not called its model."""
        place = f"{run.steps.name}:{json.dumps(run.address)}"
        self._started[place] += 1
        return f"{place}:{self._started[place]}"

    def observe(self, branch: Branch, call: Call, promise: Promise) -> None:
        if call.kind == VALUE or call.ref_tag == _USAGE_TAG or (call.closure is not None and call.name.endswith(".io")):
            return
        if has_effect(call, promise):
            note_effect(promise)
        innermost = run = None if call.kind in INSTANT else current_run()
        while run is not None:
            if not run.ended:
                run.observe(call, promise, nested=run is not innermost)
            run = run.parent
        while self.unsent_errors and not self.history.function_fails:
            branch.machine.call(branch, self.unsent_errors.pop(0))

    def verify(self, last_id: int) -> None:
        checks, self.checks = self.checks, []
        self.order.verify(last_id)
        for check in checks:
            check(last_id)


def _runs() -> _Runs:
    invocation = invocation_of("an agent")[1]
    matcher = invocation.machine.matcher
    if isinstance(matcher.observer, _Runs):
        return matcher.observer
    return _Runs(matcher, RunHistory(matcher, invocation.code.dropped))


def has_effect(call: Call, promise: Promise) -> bool:
    """Reports whether a call must not be repeated. The step of a tool that lacked pawl.in_function has been refused."""
    record = promise.record
    refused = record is not None and record.outcome != COMPLETED and NEEDS_IN_FUNCTION in record.output
    return call.kind in EFFECTS and not refused


def current_run() -> AgentRun | None:
    """Returns the innermost unfinished run of the calling function code."""
    run = _current.get() if in_function_code() else None
    while run is not None and run.ended:
        run = run.parent
    return run


async def call_model(
    steps: AgentSteps, closure: Callable[[], Awaitable[Record]], input: Record, instructions: str
) -> Record:
    """Calls the model step for the current run. Its usage includes the tokens that earlier tool steps have used."""
    if (run := current_run()) is not None:
        if not run.last_ref:
            run.fingerprint = digest(prompt_hash([input[MASKED_KEY], instructions, context_digest(run.context)]))
        following = {**input, "turn": input["turn"] + 1, **({"prompt": []} if "prompt" in input else {})}
        run.next_turn = digest_value(following, encode(following))
    if is_forward_only():
        try:
            return await call_step(steps.model, functools.partial(_limit_billed_failures, steps, closure), input)
        except StepFailed as failure:
            add_error_class(failure)
            raise
    pending = _runs().delegated
    delegated = pending.pop(steps.name, Counter())

    async def with_delegated_usage() -> Record:
        record = await closure()
        total = delegated + Counter(record["usage"])
        return {**record, "usage": usage_record(total["input"], total["output"])}

    try:
        return await call_step(steps.model, with_delegated_usage if delegated else closure, input)
    except CallError:
        pending.setdefault(steps.name, Counter()).update(delegated)
        raise


async def _limit_billed_failures(steps: AgentSteps, closure: Callable[[], Awaitable[Record]]) -> Record:
    bill = Bill(steps.model_is_unlimited, is_model_call=True)
    with end_retries_of_permanent_errors(raises_errors(steps.model)), bill.count_failures():
        return await closure()


async def charge_delegated(steps: AgentSteps, record: Record, call_id: str) -> None:
    """Reports the tokens in a tool's record through the agent's model step, where a token budget counts them.

    A forward-only function calls that step at once, without a request. A classic one adds them to its next model call.
    """
    if not isinstance(usage := record.get("delegatedUsage"), dict):
        return
    counts = Counter({name: count for name, count in usage.items() if isinstance(count, int)})  # A count may be masked.
    if not is_forward_only():
        _runs().delegated.setdefault(steps.name, Counter()).update(counts)
        return

    async def report() -> Record:
        return {"usage": usage_record(counts["input"], counts["output"])}

    # Unlike call_step, this call also follows a cancellation.
    await with_ref_tag(steps.model, _USAGE_TAG).call_async(report, input={"operation": "usage", "call": call_id})


def _is_step(call: Call, prefix: str) -> bool:
    return call.kind == STEP and (call.name == prefix or call.name.startswith(f"{prefix}."))


def _ref(promise: Promise | None) -> str:
    return promise.record.ref if promise and promise.record else ""
