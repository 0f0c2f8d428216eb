"""Inline steps and terminal errors, with a separate replay for every attempt."""

import asyncio
import contextvars
import functools
import inspect
import threading
from dataclasses import dataclass

import pytest
from support import DEADLINE, eventually, failure_of

import pawl
from pawl._in_function import is_in_function, raise_if_canceled
from pawl._inline import InlineStep

pytestmark = pytest.mark.usefixtures("shared_sandbox")
events: list[object] = []
tenant = contextvars.ContextVar("tenant", default="")


@pytest.fixture(autouse=True)
def clear_events():
    events.clear()


@dataclass
class Answer:
    text: str


class OverBudget(Exception):
    pass


@pawl.Step
def unbook(seat: int) -> None:
    events.append(("unbook", seat))


pawl.terminal_errors(OverBudget)
ask = pawl.inline_step("ask", Answer)
work = pawl.inline_step("work", retries=pawl.Retries(2, delay=0))
book = pawl.inline_step("book", None, compensation=unbook)
mocked = pawl.inline_step("mocked", Answer)
question = pawl.request("moderator", "question", returns=None)


async def complete(history: list[str]) -> Answer:
    await asyncio.sleep(0)
    if pawl.attempt().number == 1:
        raise pawl.Failure("overloaded")
    return Answer(f"{tenant.get()}{len(history)}")


@pawl.Function
async def chat() -> list[str]:
    tenant.set("t")
    history = ["question"]
    history.append((await ask(lambda: complete(history), input={"turn": 1})).text)
    history.append((await ask(functools.partial(complete, history))).text)
    history.append((await ask.call_async(lambda: Answer(tenant.get()), input=3)).text)
    return history


def test_closures_are_retried_and_see_the_variables_of_their_caller(shared_sandbox):
    shared_sandbox.crash_after(ask)
    assert chat.run() == ["question", "t1", "t2", "t"]


@pawl.entity
@dataclass
class Squares:
    total: int = 1

    def add(self) -> int:
        self.total = sum(pawl.each(lambda n: work(lambda: n * n * self.total), range(4)))
        return self.total


def test_parallel_closures_in_a_method_get_its_state():
    assert [pawl.ref(Squares, "s").add.run() for _ in range(2)] == [14, 196]


@pawl.Function
def trip(input: dict) -> None:
    book(lambda: events.append("book"), input=input)
    raise OverBudget("too expensive")


def test_a_terminal_error_compensates_with_the_input():
    error = failure_of(trip.run, {"seat": 7})
    assert (error.type, error.message, events) == ("OverBudget", "too expensive", ["book", ("unbook", 7)])


def test_a_closure_does_not_run_if_its_compensation_could_not():
    with pytest.raises(pawl.testing.SandboxError, match="does not fit its compensation unbook: field seat"):
        trip.run({})
    assert events == []


@pawl.Function
def oversized() -> None:
    work(lambda: events.append("run") or "x" * (11 << 20))


def test_an_oversized_result_fails_once():
    error = failure_of(oversized.run)
    assert (error.type, events) == ("TooLarge", ["run"])
    assert "the result of work" in error.message


@pawl.Function
def mutating() -> list[str]:
    seen = [mocked(lambda: Answer("real"), input={"model": "small"}).text]
    work(lambda: seen.append("lost"))
    return seen


def test_the_kit_mocks_by_input_and_discards_changes_to_variables(shared_sandbox):
    shared_sandbox.mock(mocked, lambda model: Answer(model))
    assert mutating.run() == ["small"]


@pawl.Function
def moderator() -> str:
    history = ["a"]
    answer = pawl.spawn(ask, lambda: complete(history))
    pawl.race(lambda: question.wait().reject("busy"), lambda: pawl.remote_step("unserved")())
    history.append(str(pawl.since("later")))
    return answer.result().text


def test_a_retry_ignores_the_records_after_its_call():
    execution = moderator.start()
    assert failure_of(question.to(id=execution.id).run, None).message == "busy"
    assert execution.result() == "1"


@pawl.Function
def swallowing() -> None:
    for _ in range(2):
        raise_if_canceled()
        try:
            pawl.wait_for("approval")
        except pawl.Canceled:
            continue


def test_an_adapter_can_raise_a_swallowed_cancellation_again(shared_sandbox):
    execution = swallowing.start()
    shared_sandbox.advance()
    execution.cancel()
    assert failure_of(execution.result).status == "TERMINATED"


@pytest.mark.parametrize("eager", [False, True])
def test_resources_stay_open_during_a_retry_and_a_shutdown(client, eager):
    proceed = threading.Event()

    def query(connection: list[str]) -> None:
        if pawl.attempt().number == 1:
            raise pawl.Failure("deadlock")
        events.append("query")
        assert proceed.wait(DEADLINE)
        events.append(f"finished while {connection[-1]}")

    def report() -> None:
        connection = ["open"]
        events.append("load")
        try:
            work(lambda: query(connection))
        finally:
            connection.append("closed")
            events.append("unload")

    function = pawl.Function(report, f"report_{eager}")
    with pawl.Worker(function, work, client=client, eager_replay=eager, keep_time=60, drain_timeout=60) as worker:
        client.start(function)
        eventually(lambda: "query" in events)
        service = worker._stop()
        eventually(lambda: not service.work_stream._drivers)
        proceed.set()
    assert "finished while open" in events
    assert (events.count("load") > 1) == eager
    eventually(lambda: events.count("load") == events.count("unload"))


def test_a_dropped_call_cancels_the_coroutine_of_its_lambda(client):
    async def hang() -> None:
        try:
            events.append("started")
            await asyncio.Event().wait()
        finally:
            events.append("canceled")

    @pawl.Function
    def impatient() -> None:
        pawl.race(lambda: work(lambda: hang()), pawl.receive("stop"))

    with pawl.Worker(impatient, work, client=client):
        execution = client.start(impatient)
        eventually(lambda: events)
        execution.signal("stop")
        eventually(lambda: "canceled" in events)


@pytest.mark.parametrize(("seat", "reason"), [(2, "the input of book has changed"), (0, "does not make the call book")])
def test_changed_code_does_not_run_another_closure(client, seat, reason):
    stalls = []

    def deploy(number: int) -> pawl.Function:
        def body() -> None:
            if number:
                book(lambda: events.append(number), input={"seat": number})

        return pawl.Function(body, f"seating_{seat}")

    with pawl.Worker(deploy(1), client=client):
        execution = client.start(deploy(1))
        eventually(lambda: any(task.ref == "book" for task in execution.tasks()))
    with pawl.Worker(deploy(seat), book, client=client, on_stall=stalls.append):
        assert reason in eventually(lambda: stalls)[0].message
    with pawl.Worker(deploy(1), book, client=client):
        execution.result()
    assert events == [1]


@pytest.mark.parametrize(("inline", "reason"), [(True, "no stored arguments"), (False, "called as an ordinary step")])
def test_an_open_call_stalls_if_its_step_is_converted(client, inline, reason):
    name = f"converted_{inline}"
    closure_step = InlineStep(name, None, inspect.currentframe(), {})
    step = pawl.Step(lambda cents=0: events.append(cents), name)
    with_closure = pawl.Function(lambda: closure_step(lambda: events.append(5)), f"{name}_caller"), closure_step
    ordinary = pawl.Function(lambda: step(5), f"{name}_caller"), step
    old, new = (with_closure, ordinary) if inline else (ordinary, with_closure)
    with pawl.Worker(old[0], client=client):
        execution = client.start(old[0])
        eventually(lambda: any(task.ref == name for task in execution.tasks()))
    with pawl.Worker(*new, client=client):
        eventually(lambda: events or reason in str(execution.why()))
    assert events == []
    with pawl.Worker(*old, client=client):
        execution.result()
    assert events == [5]


@pytest.mark.parametrize("asynchronous", [False, True])
def test_a_stall_delays_the_cleanup_of_a_branch_until_its_closure_ends(client, asynchronous):
    stalled, runs = threading.Event(), []  # Each replay has its own log.

    def new_log() -> list[str]:
        runs.append(log := [])
        return log

    def query(log: list[str]) -> None:
        log.append("started")
        assert stalled.wait(DEADLINE)
        log.append("finished")

    def use_connection(log: list[str]) -> None:
        try:
            work(lambda: query(log))
        finally:
            log.append("closed")

    async def use_connection_async(log: list[str]) -> None:
        try:
            await work.call_async(lambda: query(log))
        finally:
            log.append("closed")

    def buggy() -> None:
        pawl.spawn(use_connection, new_log())
        raise KeyError(pawl.wait_for("bug"))

    async def buggy_async() -> None:
        pawl.spawn(use_connection_async, new_log())
        raise KeyError(await pawl.aio.wait_for("bug"))

    function = pawl.Function(buggy_async if asynchronous else buggy)
    with pawl.Worker(function, work, client=client, keep_time=60, on_stall=lambda _: stalled.set()):
        execution = client.start(function)
        eventually(lambda: runs and runs[0])
        execution.signal("bug")
        eventually(lambda: len(runs[0]) == 3)
        execution.terminate()
    assert runs[0] == ["started", "finished", "closed"]


def test_a_call_that_a_deployment_adds_before_a_recorded_guard_runs(client):
    def old() -> None:
        pawl.sleep(0)
        pawl.since("guard")
        pawl.wait_for("never")

    def new() -> None:
        pawl.spawn(work, lambda: events.append("added"))
        old()

    with pawl.Worker(function := pawl.Function(old, "guarded"), client=client):
        execution = client.start(function)
        eventually(lambda: any(task.ref == "never" for task in execution.tasks()))
    with pawl.Worker(pawl.Function(new, "guarded"), work, client=client, eager_replay=True, on_stall=events.append):
        execution.signal("never")
        assert eventually(lambda: events) == ["added"]


def test_misuse_is_refused():
    assert ask(lambda: pawl.attempt().step) == "ask"
    assert "inline step work" in failure_of(pawl.remote_step("work").run).reason
    with pytest.raises(TypeError, match="cannot run as a job"):
        ask.start(lambda: 1)
    with pytest.raises(TypeError, match="cannot be a compensation"):
        pawl.Step(complete, compensation=ask)
    with pytest.raises(ValueError, match=r"test_inline.py:\d+\): retries is -1"):
        pawl.inline_step("invalid", retries=-1)
    with pytest.raises(TypeError, match="subclasses of Exception"):
        pawl.terminal_errors(OverBudget())


def test_in_function_marks_only_the_given_tool():
    class Tools:
        async def approve(self, order: str) -> None:
            pass

    tool = pawl.in_function(Tools().approve)
    assert is_in_function(functools.partial(tool, "a")) and not is_in_function(Tools().approve)
    assert inspect.iscoroutinefunction(tool) and list(inspect.signature(tool).parameters) == ["order"]
