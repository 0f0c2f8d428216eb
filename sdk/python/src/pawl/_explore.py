"""Fault exploration for the test kit: a breadth-first search over sequences of injected faults."""

from __future__ import annotations

import asyncio
import inspect
import logging
import random
import threading
import time
from collections import Counter, deque
from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from concurrent.futures import Future
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from typing import Any, Generic, TypeVar

from pawl._client.client import Client
from pawl._client.execution import Execution
from pawl._client.records import Remedy
from pawl._endpoints import RequestEndpoint
from pawl._errors import ClusterError, Conflict, ExecutionFailed, Failure, NotFound, Snooze, Terminal
from pawl._payload import decoder_of
from pawl._threads import run_to_end
from pawl._waiting_calls import stalled_calls
from pawl._worker.attempt import Attempt, attempt
from pawl.api.v1.execution_pb2 import GetExecutionRequest
from pawl.api.v1.task_pb2 import GetTaskRequest, Task

T = TypeVar("T")

log = logging.getLogger("pawl")

# The name of a fault is its kind followed by the reference name of a call.
_CRASH, _CANCEL, _FAIL_BEFORE, _FAIL_AFTER = _KINDS = "crash after", "cancel during", "fail before", "fail after"
# These faults apply only to some steps, and their runs do not count.
_TIMEOUT, _RETRY, _OUTAGE = _EXTRA_KINDS = "timeout during", "retry after", "outage after"
# A step with more retries than this eventually gets its result.
_MAX_TIMEOUTS = 20
_OUTAGE_MESSAGE = "explore has injected this outage"
# Limits the runs of one sequence. Its faults may need a particular order of parallel steps.
_MAX_TRIES = 30
# The growth of the maximum delay of a step with each repetition of a sequence.
_JITTER_SECONDS = 0.01
# Lengthens the delay of one step, so that it loses a race even on a busy machine.
_SLOW_STEP_FACTOR = 5
# Real time can end a shorter wait before a fault takes effect.
_SHORT_TIMER_SECONDS = 0.5

# Runs and checks a sequence of faults, given the number of its earlier runs and the call to delay most.
_Run = Callable[[list[str], int, str], "Injector"]

# The payloads to send, by the task kind and the name of their wait.
Script = dict[tuple[str, str], Sequence[Any]]
_SIGNAL, _REQUEST, _CALLBACK = "$signal", "$receive", "$callback"
_CHILD = "SUB_WORKFLOW"
_WAITS = "WAIT", _SIGNAL, _REQUEST, _CALLBACK


class SandboxError(AssertionError):
    """The test cannot continue, for example because a function has stalled or waits for a signal."""


@dataclass(frozen=True)
class Outcome(Generic[T]):
    """The result of one run of `Sandbox.explore`."""

    execution: Execution[T]
    output: T | None
    error: ExecutionFailed | None
    """None if the execution has completed."""
    faults: tuple[str, ...]
    """The faults that were injected, such as "crash after charge"."""
    requests: tuple[Execution[Any], ...] = ()
    """The scripted requests that were sent, in order. Their results are the replies as plain JSON."""


def script_of(
    signals: Mapping[str, Sequence[Any]], requests: Mapping[str, Sequence[Any]], callbacks: Sequence[Any]
) -> Script:
    """Validates and combines the payload options of explore."""
    options = [
        *((f"signals[{name!r}]", _SIGNAL, name, payloads) for name, payloads in signals.items()),
        *((f"requests[{name!r}]", _REQUEST, name, payloads) for name, payloads in requests.items()),
        ("callbacks", _CALLBACK, "callback", callbacks),
    ]
    for option, _, _, payloads in options:
        if not isinstance(payloads, list | tuple):
            raise TypeError(f"{option} is not a list; pass one payload for each wait")
    return {(kind, name): payloads for _, kind, name, payloads in options}


def keyed_executions(client: Client) -> set[str]:
    return {execution.id for execution in client.search('key != ""') if execution.key}


def search(run: _Run, depth: int, max_runs: int, only: Sequence[str] | None, all_faults: bool) -> int:
    """Calls run for each sequence of faults, shortest first, and returns the number of runs.

    Without all_faults, the sequences are those of release 0.4. Its checks expect no timeouts or retries, and may count
    the runs for short waits.
    """
    if depth < 1 or max_runs < 1:
        raise ValueError(f"depth is {depth} and max_runs is {max_runs}; both must be at least 1")
    if isinstance(only, str):
        raise TypeError(f"faults is a string; pass a list, such as [{only!r}]")
    queue, runs = deque([list(only or ())]), 0
    short_waits: set[str] = set()
    while queue:
        faults = queue.popleft()
        counts = only is not None or not any(fault.startswith(_EXTRA_KINDS) for fault in faults)
        if counts and runs == max_runs:
            raise SandboxError(f"explore: {runs} runs have passed, but more are needed; raise max_runs or lower depth")
        runs += counts
        is_optional = not short_waits.isdisjoint(faults)
        injector = _run_sequence(run, faults, 1 if is_optional else _MAX_TRIES)
        if len(injector.injected) < len(faults):
            problem = f"explore: of the faults {faults}, only {injector.injected} occurred"
            if not is_optional:
                advice = "check their names, reset all state in setup, and mock random choices"
                raise SandboxError(f"{problem} in the last of {_MAX_TRIES} tries; {advice}")
            log.warning("%s, because a wait is too short", problem)
        elif only is None and counts:
            short = {fault for fault in injector.candidates if fault.partition(" #")[0] in injector.short_waits}
            timeouts = {fault for fault in injector.candidates if fault.startswith(_TIMEOUT)}
            if not all_faults:
                short_waits |= short
                if timeouts and not faults:
                    log.warning("explore: a step can outlast its timer; set all_faults to test that")
            elif faults and faults[-1].startswith(_FAIL_AFTER) and injector.can_retry():
                queue.appendleft([*faults[:-1], _RETRY + faults[-1].removeprefix(_FAIL_AFTER)])
            queue.extend([*faults, f] for f in injector.candidates if f not in (short if all_faults else timeouts))
    return runs


def _run_sequence(run: _Run, faults: list[str], max_tries: int) -> Injector:
    """Repeats a sequence until all its faults occur, and returns the injector of the last run."""
    sequence = f"the shortest failing sequence is faults={faults}" if faults else "the run without a fault failed"
    calls: list[str] = []  # of the first run
    try:
        for tries in range(max_tries):
            injector = run(faults, tries, calls[tries // 2 % len(calls)] if len(calls) > 1 else "")
            calls = calls or sorted(injector._visits)
            if len(injector.injected) == len(faults):
                break
    except Exception as error:
        raise SandboxError(f"explore: {sequence}\n{type(error).__name__}: {error}") from error
    except BaseException as error:  # pytest.fail and pytest.raises do not raise an Exception.
        error.add_note(f"explore: {sequence}")
        raise
    return injector


@dataclass
class _LateResult:
    """The result of a step that is withheld until its timer has fired."""

    seconds: float
    attempts: set[str]  # the ids of the tasks that have been delayed
    value: Any = None


class Injector:
    """Injects the faults of one run, and collects the faults that could follow them."""

    def __init__(
        self,
        client: Client,
        faults: list[str],
        script: Script,
        timeout: float,
        limits: Mapping[str, int],
        collects: bool,
        tries: int,
        slow: str,
    ) -> None:
        """limits has the declared timeout of each step in seconds. Without collects, candidates stays empty."""
        self._limits, self._collects = limits, collects
        self._tries, self._slow, self._random = tries, slow, random.Random(tries)
        self._late: dict[tuple[str, str], _LateResult] = {}  # by execution id and reference name
        self._disturbed: set[tuple[str, str]] = set()  # the calls that have lost an attempt to a fault
        self._outages: dict[tuple[str, str], str] = {}  # the idempotency key of each call whose attempts must fail
        self._forward_only: dict[str, bool] = {}  # by execution id
        self._client, self._planned, self._timeout = client, faults, timeout
        self._root: Future[Execution[Any]] = Future()  # A step can start before the start request returns.
        self._script = {wait: deque(payloads) for wait, payloads in script.items()}
        self._requests: list[Execution[Any]] = []
        self._visited_waits: set[str] = set()
        self._lock = threading.Condition()
        self._visits: Counter[str] = Counter()
        self._crashes: set[tuple[str, int]] = set()
        self._running_steps = 0
        self.injected: list[str] = []
        self.candidates: list[str] = []
        self.short_waits: set[str] = set()  # their cancellations, without the number of the visit

    def finish(self, execution: Execution[T], skip: Callable[[timedelta], datetime]) -> Outcome[T]:
        """Runs an execution to its end. skip advances the clock, waits for the worker, and returns the time."""
        self._root.set_result(execution)
        try:
            self._skip_timers(execution, skip)
            for fault in tuple(self.injected):
                if fault.startswith(_RETRY) and self.can_retry():
                    execution.retry("explore has injected this retry")
                    self._skip_timers(execution, skip)
                elif fault.startswith(_RETRY) and execution.info().ended:
                    self.injected.remove(fault)
            output, error = execution.result(), None
        except ExecutionFailed as failure:
            output, error = None, failure
        except Exception:
            with suppress(Conflict):  # An open execution would disturb later runs.
                execution.terminate("explore has failed")
            raise
        with self._lock:  # The steps of a crashed worker can outlive their leases.
            if not self._lock.wait_for(lambda: not self._running_steps, self._timeout):
                raise SandboxError("a step is still running after the sandbox's timeout")
        return Outcome(execution, output, error, tuple(self.injected), tuple(self._requests))

    def can_retry(self) -> bool:
        """Reports whether the run has failed, and the server would retry it without a confirmation."""
        execution = self._root.result()
        try:
            return execution.info().status == "FAILED" and not execution.plan_retry().needs_confirmation
        except ClusterError as error:
            if error.temporary:
                raise
            return False

    def run_step(self, body: Callable[[], Any]) -> Any:
        """Runs the current attempt with its fault. It returns a coroutine if the body does."""
        step = attempt()
        if self._outages.get((step.execution_id, step.ref)) == step.idempotency_key:
            raise Failure(_OUTAGE_MESSAGE, type="InjectedFault")
        if (late := self._late.get((step.execution_id, step.ref))) is not None and late.attempts:
            value = self._delay(step, late.value)
            return asyncio.sleep(0, value) if asyncio._get_running_loop() else value

        async def complete(result: Awaitable[Any], fault: ExitStack) -> Any:
            with fault:
                return self._delay(step, await result)

        def run(stack: ExitStack) -> Any:
            stack.enter_context(self._inject(step, kind))
            result = body()
            return complete(result, stack.pop_all()) if inspect.iscoroutine(result) else self._delay(step, result)

        async def run_later(stack: ExitStack) -> Any:
            with stack:
                await asyncio.sleep(jitter)
                result = run(stack)
                return await result if inspect.iscoroutine(result) else result

        with ExitStack() as stack:
            self._count_step(1)
            stack.callback(self._count_step, -1)
            kind = self._choose_fault(step)
            if jitter := self._jitter(step.ref, kind is not None):
                if asyncio._get_running_loop():
                    return run_later(stack.pop_all())
                time.sleep(jitter)
            return run(stack)

    def _jitter(self, ref: str, has_fault: bool) -> float:
        """Returns the seconds by which a step is delayed in a repeated run that still lacks a fault.

        Odd tries delay the earlier faults, which may prevent a parallel call. Even tries delay each step in turn, and
        the others briefly, so that races get other winners.
        """
        if len(self.injected) == len(self._planned):
            return 0
        factor = _SLOW_STEP_FACTOR if ref == self._slow else self._random.random() ** 4
        return self._tries * _JITTER_SECONDS * (has_fault if self._tries % 2 else factor)

    def _delay(self, step: Attempt, value: Any) -> Any:
        """Returns the result of a step, unless the attempt must outlast its timer. Snoozing lets the sandbox skip."""
        late = self._late.get((step.execution_id, step.ref))
        if late is None or step.task_id in late.attempts or len(late.attempts) == _MAX_TIMEOUTS:
            return value
        late.value = value
        late.attempts.add(step.task_id)
        raise Snooze(late.seconds)

    def _time_limit(self, step: Task) -> float:
        """Returns the seconds after which the step's timeout and the next timer of its callers have both passed."""
        tasks, timers = list(self._tasks(self._root.result(self._timeout).id)), []
        parents, caller = {task.child_id: task.execution_id for task in tasks if task.child_id}, step.execution_id
        while caller:
            if waits := {task.ref for task in tasks if task.execution_id == caller and task.kind in _WAITS}:
                timers += [r.until for r in self._client.execution(caller).why() if r.ref in waits and r.until]
            caller = parents.pop(caller, "")
        timer = (min(timers) - step.scheduled.ToDatetime(UTC)).total_seconds() if timers else 0
        return max(timer, self._limits.get(step.name, 0))

    def crashes_after(self, step: Attempt) -> bool:
        """Reports whether the worker must crash before it reports the result of this attempt."""
        with self._lock:
            return (step.task_id, step.lease) in self._crashes

    def _count_step(self, change: int) -> None:
        with self._lock:
            self._running_steps += change
            self._lock.notify_all()

    def _choose_fault(self, step: Attempt) -> str | None:
        task = run_to_end(self._client._link.call(GetTaskRequest(task_id=step.task_id))).task
        kinds: list[str] = [_CRASH]
        seconds = 0.0
        if not task.compensation and not self._is_compensating(task):
            is_planned = any(fault.startswith(f"{_TIMEOUT} {step.ref}") for fault in self._planned)
            seconds = self._time_limit(task) if self._collects or is_planned else 0
            kinds = [*_KINDS, _RETRY, *([_TIMEOUT] if seconds >= _SHORT_TIMER_SECONDS else [])]
        if self._is_forward_only(step.execution_id):
            kinds.append(_OUTAGE)
        kind = self._visit(step.ref, kinds)
        if kind == _OUTAGE:
            self._outages[step.execution_id, step.ref] = step.idempotency_key
        if kind in (_CRASH, _TIMEOUT, _OUTAGE):
            self._disturbed.add((step.execution_id, step.ref))
        if kind == _TIMEOUT:
            self._late[step.execution_id, step.ref] = _LateResult(seconds + 1, set())
        return kind

    def _is_forward_only(self, execution_id: str) -> bool:
        if execution_id not in self._forward_only:
            self._forward_only[execution_id] = self._client.execution(execution_id).info().forward_only
        return self._forward_only[execution_id]

    @contextmanager
    def _inject(self, step: Attempt, kind: str | None) -> Iterator[None]:
        if kind in (_FAIL_BEFORE, _FAIL_AFTER, _RETRY, _OUTAGE):
            if kind != _FAIL_BEFORE:
                with suppress(Exception):
                    yield
            if kind == _OUTAGE:
                raise Failure(_OUTAGE_MESSAGE, type="InjectedFault")
            raise Terminal("explore has injected this failure", type="InjectedFault")
        if kind == _CANCEL:
            self._cancel()
        elif kind == _CRASH:
            with self._lock:
                self._crashes.add((step.task_id, step.lease))
        yield

    def _is_compensating(self, step: Task) -> bool:
        """Reports whether a step belongs to a child that runs as a compensation."""
        root = self._root.result(self._timeout).id
        children = (task.child_id for task in self._tasks(root) if task.compensation and task.child_id)
        return step.execution_id != root and any(t.id == step.id for child in children for t in self._tasks(child))

    def _visit(self, ref: str, kinds: Sequence[str]) -> str | None:
        """Returns the kind of fault to inject into a call, if any."""
        with self._lock:
            self._visits[ref] += 1
            if self._visits[ref] > 1:  # Retries and children repeat reference names.
                ref = f"{ref} #{self._visits[ref]}"
            for kind in kinds:
                fault = f"{kind} {ref}"
                if len(self.injected) == len(self._planned):
                    if self._collects and kind != _RETRY:
                        self.candidates.append(fault)
                elif fault in self._planned:
                    self.injected.append(fault)
                    return kind
        return None

    def _skip_timers(self, execution: Execution[Any], skip: Callable[[timedelta], datetime]) -> None:
        """Skips one timer at a time, so that every wait is visited, until the execution ends, stalls or blocks."""
        deadline, delay = time.monotonic() + self._timeout, timedelta()
        previous: list[tuple[str, str, datetime | None]] = []
        while time.monotonic() < deadline:
            now, delay = skip(delay), timedelta()
            tasks = list(self._tasks(execution.id))
            if any(self._visit_wait(task) for task in tasks if task.kind in _WAITS):
                continue
            if any(
                self._resume(task) for task in tasks if task.parked and not self._is_forward_only(task.execution_id)
            ):
                continue
            family = [execution, *(self._client.execution(task.child_id) for task in tasks if task.child_id)]
            why = [reason for member in family for reason in member.why()]
            if any(self._resolve(remedy) for _, remedy in stalled_calls(why)):
                previous = []
                continue
            reasons = [(reason.kind, reason.ref, reason.until) for reason in why]
            if reasons != previous:  # Read twice, because a short timer can fire in real time between the requests.
                previous = reasons
                continue
            timers = [until for _, _, until in reasons if until]
            if not timers or any(kind == "stalled" for kind, _, _ in reasons):
                return
            delay = max(delay, min(timers) - now)
        raise SandboxError(f"execution {execution.id} is still open after the sandbox's timeout")

    def _resume(self, task: Task) -> bool:
        """Resumes a call if an injected crash or timeout has parked it, and reports whether it did."""
        if (call := (task.execution_id, task.ref)) not in self._disturbed:
            return False
        self._disturbed.remove(call)
        self._late.pop(call, None)
        return self._client.resume_parked(execution=task.execution_id, call=task.ref) > 0

    def _resolve(self, remedy: Remedy) -> bool:
        """Continues a call of a forward-only execution if an injected fault has stalled it. Reports whether it did."""
        execution = self._client.execution(remedy.execution_id)
        if (call := (remedy.execution_id, remedy.call)) in self._disturbed:
            self._disturbed.remove(call)
            self._late.pop(call, None)
            self._outages.pop(call, None)
            with suppress(Conflict):  # The next attempt has just started.
                execution.resolve(remedy.call_id, again=True)
            return True
        if self._disturbed and any(t.ref == remedy.call and t.kind == _CHILD for t in self._tasks(execution.id)):
            execution.resolve(remedy.call_id, error="")  # A classic child has run out of retries.
            return True
        return False

    def _tasks(self, execution_id: str) -> Iterator[Task]:
        request = GetExecutionRequest(execution_id=execution_id, tasks=True, page_by_size=True, first_serial=1)
        while request.first_serial:
            page = run_to_end(self._client._link.call(request))
            for task in page.tasks:
                if task.HasField("ended"):
                    continue
                yield task
                if task.child_id:
                    yield from self._tasks(task.child_id)
            request.first_serial = page.next_serial

    def _visit_wait(self, task: Task) -> bool:
        """Cancels the run or sends a scripted payload if the wait requires it, and reports whether it did."""
        if task.id not in self._visited_waits:
            self._visited_waits.add(task.id)
            seconds = (task.due.ToDatetime() - task.scheduled.ToDatetime()).total_seconds()
            if task.HasField("due") and seconds < _SHORT_TIMER_SECONDS:
                self.short_waits.add(f"{_CANCEL} {task.ref}")
            if self._visit(task.ref, [_CANCEL]):
                self._cancel()
                return True
        if not (payloads := self._script.get((_SIGNAL if task.kind == "WAIT" else task.kind, task.name))):
            return False
        with suppress(Conflict, NotFound):  # The execution has just ended.
            self._send(task, payloads.popleft())
        return True

    def _send(self, wait: Task, payload: Any) -> None:
        receiver = self._client.execution(wait.execution_id)
        if wait.kind == _REQUEST:
            function, target = receiver.info().name, {"id": receiver.id}
            endpoint = RequestEndpoint(function, wait.name, decoder_of(type(payload)), decoder_of(Any), target, None)
            self._requests.append(self._client.start(endpoint, payload))
        else:
            receiver.signal(wait.ref if wait.kind == _CALLBACK else wait.name, payload)

    def _cancel(self) -> None:
        with suppress(Conflict, NotFound):  # The execution has just ended.
            self._root.result(self._timeout).cancel("explore has injected this cancellation")
