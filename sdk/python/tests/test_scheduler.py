"""The scheduler and the deferred wake-ups of the I/O thread, with a manual event loop."""

import threading
from collections import deque
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace

import pytest
from support import DEADLINE

import pawl
from pawl import _threads
from pawl._threads import Mailbox, run_in_thread
from pawl._worker import scheduler
from pawl._worker.scheduler import Scheduler


class Rig:
    """A scheduler whose event loop, clock and pool run only when the test asks."""

    def __init__(self) -> None:
        self.now = 0.0
        self.ready: deque[Callable[[], object]] = deque()
        self.timers: list[Callable[[], object]] = []
        self.pool: list[Callable[[], object]] = []
        self.wakeups = 0
        self.mailbox = Mailbox(self)
        self.scheduler = Scheduler(self.mailbox)

    def call_soon(self, callback: Callable[[], object]) -> None:
        self.ready.append(callback)

    def call_soon_threadsafe(self, callback: Callable[[], object], context: object) -> None:
        self.wakeups += 1
        self.ready.append(callback)

    def call_later(self, delay: float, callback: Callable[[], object]) -> None:
        self.timers.append(callback)

    def run(self, seconds: float = 0) -> None:
        if seconds:
            self.now += seconds
            self.ready.extend(self.timers)
            self.timers.clear()
        while self.ready:
            self.ready.popleft()()


@pytest.fixture
def rig(monkeypatch: pytest.MonkeyPatch) -> Rig:
    rig = Rig()
    monkeypatch.setattr(scheduler, "time", SimpleNamespace(monotonic=lambda: rig.now))
    monkeypatch.setattr(scheduler, "run_in_thread", rig.pool.append)
    return rig


def test_each_thread_wakes_the_next_and_only_the_last_wakes_the_io_thread(rig: Rig) -> None:
    woken, idle = [], []
    for name in "abc":
        rig.scheduler.submit(lambda name=name: woken.append(name), inline=False)
    rig.run()
    for count, name in enumerate("abc", 1):
        assert (len(woken), rig.wakeups) == (count, 0)
        rig.scheduler.end_turn(lambda name=name: idle.append(name))
    rig.run()
    assert (woken, idle, rig.wakeups) == (list("abc"), list("abc"), 1)


def test_inline_turns_share_one_pool_job(rig: Rig) -> None:
    ran = []
    for name in "abc":
        rig.scheduler.submit(lambda name=name: ran.append(name), inline=True)
    rig.run()
    [job] = rig.pool
    job()
    assert ran == list("abc")


def test_a_long_queue_wakes_the_io_thread_before_its_end(rig: Rig) -> None:
    for _ in range(100):
        rig.scheduler.submit(lambda: None, inline=False)
    rig.run()
    for _ in range(50):
        rig.scheduler.end_turn(lambda: None)
    assert rig.wakeups == 1


@pytest.mark.parametrize("waiting", ["", "cd"])
def test_a_blocked_function_holds_back_neither_earlier_results_nor_later_functions(rig: Rig, waiting: str) -> None:
    woken, idle = [], []
    for name in "ab" + waiting:
        rig.scheduler.submit(lambda name=name: woken.append(name), inline=False)
    rig.run()
    rig.scheduler.end_turn(lambda: idle.append("a"))
    rig.run()
    assert (woken, idle) == (["a", "b"], [])
    rig.run(seconds=1)
    assert (woken, idle, rig.timers) == (list("ab" + waiting), ["a"], [])


def test_a_followup_runs_once_after_its_batch_without_another_iteration(rig: Rig) -> None:
    order: list[str] = []

    def flush() -> None:
        order.append("flush")

    for name in "ab":
        rig.mailbox.post(rig.mailbox.after_batch, flush)
        rig.mailbox.post(order.append, name)
    rig.ready.popleft()()
    assert (order, list(rig.ready)) == (["a", "b", "flush"], [])


def test_a_followup_runs_outside_a_batch_and_after_another_followup(rig: Rig) -> None:
    order: list[str] = []
    rig.mailbox.after_batch(lambda: rig.mailbox.after_batch(lambda: order.append("second")))
    rig.mailbox.after_batch(lambda: order.append("first"))
    assert order == []
    rig.run()
    assert order == ["first", "second"]


def test_followups_run_although_the_batch_and_another_followup_fail(rig: Rig, caplog: pytest.LogCaptureFixture) -> None:
    ran: list[bool] = []

    def batch() -> None:
        rig.mailbox.after_batch(lambda: 1 / 0)
        rig.mailbox.after_batch(lambda: ran.append(True))
        raise KeyError

    with pytest.raises(KeyError):
        rig.mailbox.run_batch(batch)
    assert (ran, caplog.messages) == ([True], ["internal error"])


def test_the_io_thread_wakes_another_loop_once_at_the_end_of_a_batch(rig: Rig) -> None:
    engine, ended = _threads.engine(), threading.Event()
    order: list[object] = []

    def batch() -> None:
        for name in "ab":
            engine.post_to(rig.mailbox, order.append, name)
        order.append(rig.wakeups)
        engine.after_batch(ended.set)

    engine.post(batch)
    assert ended.wait(DEADLINE)
    rig.run()
    assert (order, rig.wakeups) == ([0, "a", "b"], 1)


def test_a_submitted_task_starts_after_the_earlier_callbacks() -> None:
    engine = _threads.engine()
    order: list[str] = []

    async def task() -> None:
        order.append("task")

    engine.defer(order.append, "callback")  # like a post whose wake-up the loop has not polled yet
    engine.submit(task()).result(DEADLINE)
    assert order == ["callback", "task"]


def test_the_io_thread_misses_no_wakeup_from_concurrent_threads() -> None:
    engine = _threads.engine()

    def post_and_wait(_: int) -> bool:
        engine.post((arrived := threading.Event()).set)
        return arrived.wait(DEADLINE)

    with ThreadPoolExecutor(4) as pool:
        assert all(pool.map(post_and_wait, range(2000)))


def test_a_result_reaches_the_io_thread_although_the_next_pool_job_blocks(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(_threads, "_pool", _threads._Pool())
    engine = _threads.engine()
    for _ in range(100):
        arrived, ended = threading.Event(), threading.Event()
        run_in_thread(lambda arrived=arrived: engine.post_result(arrived.set))
        run_in_thread(lambda ended=ended: ended.wait(2 * DEADLINE))
        assert arrived.wait(DEADLINE)
        ended.set()


@pytest.mark.parametrize("asynchronous", [False, True])
def test_functions_that_block_until_all_have_started_finish(client: pawl.Client, asynchronous: bool) -> None:
    barrier = threading.Barrier(8, timeout=DEADLINE)

    def meet() -> int:
        return barrier.wait()

    async def meet_async() -> int:
        return barrier.wait()

    function = pawl.Function(meet_async if asynchronous else meet, f"meet_{asynchronous}")
    executions = [client.start(function) for _ in range(barrier.parties)]
    with pawl.Worker(function, client=client):
        assert sorted(execution.result(DEADLINE) for execution in executions) == list(range(barrier.parties))
