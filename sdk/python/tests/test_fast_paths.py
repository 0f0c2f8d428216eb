"""Differential tests: each fast path has the outcome of the general path for random inputs."""

import asyncio
import collections
import contextlib
import enum
import functools
import json
import random
from collections.abc import Callable
from dataclasses import dataclass, field, make_dataclass
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from types import SimpleNamespace
from typing import Annotated, Any
from uuid import UUID
from zoneinfo import ZoneInfo

import pytest
from pydantic import AfterValidator, BaseModel, ConfigDict, Field, PrivateAttr, SecretStr, create_model
from support import SEED

import pawl
from pawl import _payload
from pawl._payload import Decoder
from pawl._replay import invocation
from pawl._replay.machine import Machine
from pawl._replay.matcher import Matcher
from pawl._replay.records import CANCELLATION, COMPLETED, INSTANT
from pawl._threads import Mailbox
from pawl._values.identity import is_identical
from pawl._values.tags import TAGS_KEY
from pawl._worker import driver, scheduler, work_stream
from pawl._worker.driver import Driver
from pawl._worker.job import Completion, Job, StepCode
from pawl._worker.work_stream import Options, WorkStream
from pawl.api.v1.function_pb2 import Journal, RecordedCall
from pawl.api.v1.worker_pb2 import Report, ReportResult, WorkRequest, WorkResponse


class Color(enum.Enum):
    RED = "red"


class Level(enum.IntEnum):
    LOW = 1


@dataclass
class Approved:
    code: str


@dataclass
class Declined:
    code: str


@dataclass
class Overruled(Approved):
    reason: str = "late"


@dataclass
class Counter:
    count: int = field(init=False, default=0)


class Hidden(BaseModel):
    token: str = Field("", exclude=True)


class Cached(BaseModel):
    _hits: int = PrivateAttr(0)


class Trimmed(BaseModel):
    model_config = ConfigDict(str_strip_whitespace=True)
    text: str


def changed(value: Any, name: str) -> Any:
    setattr(value, name, 3)
    return value


NOON = datetime(2026, 3, 28, 12)
# Annotations, each with values that arrive unchanged, need a tag, or are lost.
LEAVES: list[tuple[Any, list[Any]]] = [
    (int, [0, 2**70, True, "7", Level.LOW]),
    (float, [1.5, 1, -0.0, float("nan")]),
    (str, ["", "é", "a.b", TAGS_KEY, Color.RED, None]),
    (bytes, [b"x", b"\xff"]),
    (Any, [None, (1, 2), NOON, Approved("a"), {"result": 1}, {1: 2}]),
    (Decimal, [Decimal("1.10"), Decimal("sNaN"), 1.1]),
    (UUID | str, [UUID(int=1), str(UUID(int=1))]),
    (datetime, [NOON, NOON.replace(tzinfo=UTC), NOON.replace(tzinfo=ZoneInfo("Europe/Paris"))]),
    (date | datetime, [NOON.date(), NOON.replace(hour=0)]),
    (timedelta, [timedelta(seconds=1.5)]),
    (Color | Level, [Color.RED, Level.LOW, "red"]),
    (SecretStr, [SecretStr("key")]),
    (Annotated[int, AfterValidator(lambda n: n * 2)], [0, 1]),
    (Annotated[int, AfterValidator(abs)], [1, -1]),
    (Approved | Declined, [Approved("a"), Declined("d"), Overruled("o"), {"code": "a"}]),
    (Counter, [Counter(), changed(Counter(), "count")]),
    (Hidden, [Hidden(), Hidden(token="t")]),
    (Cached, [Cached(), changed(Cached(), "_hits")]),
    (Trimmed, [Trimmed(text="a"), Trimmed.model_construct(text=" a ")]),
    (set[int], [{1, 2}, [1, 1]]),
    (dict[int, str], [{1: "a"}, {"1": "a", 1: "b"}]),
]


def random_type(rng: random.Random, depth: int) -> tuple[Any, Callable[[], Any]]:
    """Returns an annotation, and a generator of values for it."""
    if depth == 0:
        annotation, values = rng.choice(LEAVES)
        return annotation, lambda: rng.choice(values)
    (a, make_a), (b, make_b) = random_type(rng, depth - 1), random_type(rng, rng.randrange(depth))
    kind = rng.choice(["list", "dict", "tuple", "union", "dataclass", "model"])
    if kind == "list":
        return list[a], lambda: [make_a() for _ in range(rng.randrange(3))]
    if kind == "dict":
        return dict[str, a], lambda: {key: make_a() for key in rng.sample(["result", "r", "k"], rng.randrange(3))}
    if kind == "tuple":
        return tuple[a, b], lambda: (make_a(), make_b())
    if kind == "union":
        return a | b, lambda: rng.choice([make_a, make_b])()
    if kind == "dataclass":
        record = make_dataclass(f"Record{depth}", [("x", a), ("y", b)])
        return record, lambda: record(make_a(), make_b())
    model = create_model(f"Model{depth}", x=(a, ...), y=(b, ...))
    return model, lambda: model.model_construct(x=make_a(), y=make_b())


def encoded(decoder: Decoder, value: Any, must_fit: bool, raw: bool) -> tuple[Any, ...]:
    try:
        return (decoder.encode(value, must_fit=must_fit, raw=raw),)
    except Exception as error:
        return type(error), str(error), getattr(error, "text", "")


@pytest.mark.filterwarnings("ignore:Pydantic serializer warnings")
def test_the_check_for_identical_values_changes_no_payload_and_no_error(monkeypatch: pytest.MonkeyPatch) -> None:
    rng, verdicts = random.Random(SEED), collections.Counter[bool]()

    def counted(*args: Any) -> bool:
        verdicts[verdict := is_identical(*args)] += 1
        return verdict

    for _ in range(400):
        annotation, make = random_type(rng, rng.randrange(4))
        decoder = Decoder(annotation)
        for _ in range(10):
            arguments = decoder, make(), rng.random() < 0.5, rng.random() < 0.5
            monkeypatch.setattr(_payload, "is_identical", counted)
            fast = encoded(*arguments)
            monkeypatch.setattr(_payload, "is_identical", lambda *_: False)
            assert fast == encoded(*arguments), (SEED, annotation, arguments)
    assert min(verdicts[True], verdicts[False]) > 100


def test_the_check_for_bare_payloads_agrees_with_the_full_searches() -> None:
    rng = random.Random(SEED)
    for _ in range(2000):
        keys = rng.sample(["result", "results", "r", "", "a.b", TAGS_KEY], rng.randrange(3))
        spaces = [rng.choice(["", " ", "\n "]) for _ in range(3)]
        text = spaces[0] + "{" + spaces[1] + json.dumps(dict.fromkeys(keys), separators=(",", spaces[2] + ":"))[1:]
        assert _payload._is_bare(text) == (TAGS_KEY not in text and not _payload._RESULT_KEY.match(text)), text


local, remote = pawl.Step(lambda n: n, "local"), pawl.Step(lambda n: n, "remote")


async def program(seed: int) -> list[Any]:
    """Makes a random sequence of calls, some of them in parallel."""
    rng, results = random.Random(seed), []
    calls = [local, local, local, remote, asyncio.sleep]
    for number in range(1, rng.randrange(2, 8)):
        first, second, kind = rng.choice(calls), rng.choice(calls), rng.randrange(6)
        if kind == 0:
            results.append(await asyncio.gather(first(number), second(number)))
        elif kind == 1:
            with contextlib.suppress(TimeoutError):
                results.append(await asyncio.wait_for(first(number), 5))
        elif kind == 2 and number == 5:
            await asyncio.Event().wait()
        else:
            results.append(await first(number))
    return results


class Simulation:
    """A work stream with three executions, whose node and steps respond in a random order, all on one thread."""

    def __init__(self, seed: int, monkeypatch: pytest.MonkeyPatch) -> None:
        self.reports: list[Report] = []
        self._rng = random.Random(seed)
        self._ready: collections.deque[Callable[[], object]] = collections.deque()
        self._events: list[Callable[[], object]] = []
        self._records: dict[str, dict[str, RecordedCall]] = collections.defaultdict(dict)  # by task id and ref
        self._entries = collections.Counter[str]()
        for module in (driver, scheduler, work_stream):
            monkeypatch.setattr(module, "time", SimpleNamespace(monotonic=lambda: 1.0, time=lambda: 1.0))
        monkeypatch.setattr(scheduler, "run_in_thread", self._ready.append)
        monkeypatch.setattr(work_stream, "start_step", self._start_step)
        loop = SimpleNamespace(call_soon=self._ready.append, call_later=lambda *_: None, time=lambda: 1.0)
        loop.call_soon_threadsafe = lambda callback, context: self._ready.append(callback)
        channel = SimpleNamespace(settings=SimpleNamespace(namespace=""), engine=Mailbox(loop), features=set())
        options = Options("worker", "", self._rng.randint(1, 4), None, False, 60)
        code = pawl.Function(program, strict=self._rng.random() < 0.5)._code()
        self._work = WorkStream(channel, options, {"local": StepCode("local", None, None, False)}, {"f": code}, None)
        self._work.attach(SimpleNamespace(congested=False, send=self._receive, cancel=lambda: None))

    def run(self) -> list[Report]:
        for id in "xyz":
            task = {"task_id": id, "type": "f", "lease": 1, "input": json.dumps({"seed": self._rng.getrandbits(32)})}
            self._respond(tasks=[task])
        rare = [self._work.leave, lambda: self._respond(journals_dropped=True), self._cancel]
        while self._events:
            if self._rng.random() < 0.02:
                self._rng.choice(rare)()
            for _ in range(min(self._rng.randint(1, 2), len(self._events))):
                self._events.pop(self._rng.randrange(len(self._events)))()
            while self._ready:
                self._ready.popleft()()
        self._work.kill()
        while self._ready:
            self._ready.popleft()()
        return self.reports

    def _respond(self, **fields: Any) -> None:
        self._events.append(functools.partial(self._work.receive, WorkResponse(**fields)))

    def _start_step(self, _: WorkStream, job: Job, code: StepCode) -> None:
        self._events.append(functools.partial(self._work.finish, job, Completion('{"result":1}')))

    def _cancel(self) -> None:
        self._records["x"].setdefault("$cancel", RecordedCall(id=1000, ref="$cancel", kind=CANCELLATION, name="cancel"))
        self._end("x", "$cancel")

    def _end(self, id: str, ref: str, push: bool = True) -> None:
        if (record := self._records[id][ref]).outcome == RecordedCall.OPEN:
            self._entries[id] += 1
            record.outcome, record.entry, record.output = COMPLETED, self._entries[id], '{"result":1}'
            if push:
                self._respond(journals=[Journal(task_id=id, entries=record.entry, calls=[record])])

    def _receive(self, data: bytes) -> None:
        for report in WorkRequest.FromString(data).reports:
            self.reports.append(report)
            id, _, ref = report.task_id.partition("/")
            result = ReportResult(call=report.call)
            if report.HasField("advance"):
                self._advance(id, report, result)
            elif report.HasField("read"):
                result.journal.CopyFrom(Journal(entries=self._entries[id], calls=self._records[id].values()))
            elif report.HasField("complete"):
                self._end(id, ref)
            self._respond(results=[result])

    def _advance(self, id: str, report: Report, result: ReportResult) -> None:
        advance, records = report.advance, self._records[id]
        if advance.HasField("done"):
            self._end(id, advance.done.task_id.partition("/")[2], push=False)
        for call in advance.calls:
            records[call.ref] = RecordedCall(id=len(records) + 1, ref=call.ref, kind=call.kind, name=call.name)
            receipt = result.advance.calls.add(id=len(records))
            if call.local and self._rng.random() < 0.9:
                receipt.task_id, receipt.lease = f"{id}/{call.ref}", 1
            elif call.kind not in INSTANT:
                self._events.append(functools.partial(self._end, id, call.ref))
        for ref in advance.drops:
            records[ref].outcome = records[ref].outcome or RecordedCall.DROPPED
        result.advance.entries = self._entries[id]
        result.advance.released = any(map(advance.HasField, ("return", "fail", "canceled", "suspend")))


def test_the_shortcuts_of_a_worker_change_no_report(monkeypatch: pytest.MonkeyPatch) -> None:
    shortcuts = [(Machine, "_only_delivers"), (Driver, "_waits_for_steps"), (WorkStream, "_keeps_slot")]
    verdicts = collections.Counter[tuple[str, bool]]()

    def counted(method: Callable[..., bool]) -> Callable[..., bool]:
        def call(*args: Any) -> bool:
            verdicts[method.__name__, verdict := method(*args)] += 1
            return verdict

        return call

    for seed in range(SEED * 1000, SEED * 1000 + 200):
        with monkeypatch.context() as patch:
            for owner, name in shortcuts:
                patch.setattr(owner, name, counted(getattr(owner, name)))
            fast = Simulation(seed, patch).run()
        with monkeypatch.context() as patch:
            for owner, name in shortcuts:
                patch.setattr(owner, name, lambda *_: False)
            patch.setattr(invocation, "Matcher", MatcherWithIndexes)
            assert fast == Simulation(seed, patch).run(), seed
    assert all(verdicts[name, verdict] > 10 for _, name in shortcuts for verdict in (False, True)), verdicts


class MatcherWithIndexes(Matcher):
    def __init__(self, declares: Any, dropped: Any, has_records: bool) -> None:
        super().__init__(declares, dropped)
