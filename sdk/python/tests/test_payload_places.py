"""Changes a payload's type at every place in docs/internals/renamed-fields.md, and tests the related rules."""

import asyncio
import contextlib
import json
import re
import uuid
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from decimal import Decimal
from pathlib import Path
from typing import Any

import pytest
from pydantic import BaseModel, Field
from pydantic_core import to_jsonable_python
from support import DEADLINE, Cluster, eventually, failure_of

import pawl
from pawl import _targets
from pawl._field_history import OutdatedWorker, step_input
from pawl._payload import Signature
from pawl._payload_type import payload_type
from pawl.api.v1.build_pb2 import PromoteBuildRequest
from pawl.api.v1.drain_pb2 import DrainItem, ReplayOnBuildRequest
from pawl.api.v1.function_pb2 import RegisterFunctionRequest
from pawl.api.v1.worker_pb2 import ListWorkersRequest
from pawl.testing import Sandbox

SPECIFICATION = Path(__file__).parents[3] / "docs/internals/renamed-fields.md"
PLACES = re.findall(r"(?m)^\| `([a-z-]+)` \|", SPECIFICATION.read_text("utf-8").partition("\n## Declarations")[0])
STORED = {"total": 800, "discount": 300}


class Quote(BaseModel):
    total: int
    discount: int = 0


class RenamedQuote(BaseModel):
    total: int
    rebate: int = 0


class BothQuote(Quote):
    rebate: int = 0


class NotedQuote(Quote):
    note: str = ""
    lines: list[int] = Field(default_factory=list)


def price(quote: Any) -> int:
    return quote.total - getattr(quote, "discount", 0) - getattr(quote, "rebate", 0)


@pytest.fixture(autouse=True)
def only_local_declarations(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(_targets, "_declared", {})
    monkeypatch.setattr(_targets, "late_declarations", {})


@pytest.fixture
def name() -> str:
    """A prefix for the names of one test, because the shared cluster keeps the history of each name."""
    return f"n{uuid.uuid4().hex[:12]}"


@contextlib.contextmanager
def deployed(client: pawl.Client, *code: Any, **options: Any) -> Iterator[None]:
    """Serves the code, and waits until the worker has registered it."""
    worker = uuid.uuid4().hex
    with pawl.Worker(*code, client=client, name=worker, **options):
        eventually(lambda: any(w.name.startswith(worker) for w in client.call(ListWorkersRequest()).workers))
        yield


def until_call(execution: pawl.Execution[Any], ref: str) -> None:
    eventually(lambda: any(task.ref == ref for task in execution.tasks()))


def until_reason(execution: pawl.Execution[Any], kind: str) -> pawl.WaitReason:
    return eventually(lambda: next((reason for reason in execution.why() if reason.kind == kind), None))


def until_stall(execution: pawl.Execution[Any], text: str) -> None:
    eventually(lambda: (info := execution.info()).stalled and text in info.stall_reason)


def retry(execution: pawl.Execution[Any]) -> None:
    with contextlib.suppress(pawl.Conflict):  # The execution may have continued already.
        execution.retry()


def resolve(execution: pawl.Execution[Any], call: str, **action: Any) -> None:
    def attempt() -> bool:
        with contextlib.suppress(pawl.Conflict):  # A worker may hold the call.
            execution.resolve(call, **action)
            return True
        return False

    eventually(attempt)


def findings(client: pawl.Client, *code: Any) -> str:
    return "\n".join(map(str, pawl.check(*code, client=client)))


class Release:
    """One release of a program that stores a quote at a place. paid receives the price, unless it is None."""

    def __init__(self, place: str, name: str, model: Any, paid: list[int] | None) -> None:
        self.place, quote = place, model(**STORED)

        @pawl.step(name=f"{name}_pay")
        def pay(q: model) -> None:
            if paid is None:
                raise RuntimeError("the bank is down")
            paid.append(price(q))

        @pawl.step(name=f"{name}_reserve", compensation=pay)
        def reserve(q: model) -> None: ...

        @pawl.step(name=f"{name}_quote")
        def produce() -> model:
            return quote

        @pawl.durable(name=f"{name}_child")
        def child() -> model:
            return quote

        @pawl.durable(name=f"{name}_desk")
        def desk() -> None:
            ask.wait().reply(quote)

        inline = pawl.inline_step(f"{name}_inline", model)
        ask = pawl.request(desk.name, "ask", int, returns=model)
        self.offer = pawl.request(name, "offer", model)
        read: Callable[[], Any] = {
            "input": lambda: None,
            "step-argument": lambda: pay(quote),
            "remote-argument": lambda: pawl.remote_step(pay.name)(q=Quote(**STORED)),
            "declared-compensation": lambda: reserve(quote),
            "registered-compensation": lambda: pawl.compensate(pay, quote),
            "step-result": produce,
            "inline-result": lambda: inline(lambda: quote),
            "remote-result": pawl.remote_step(produce.name, model),
            "child-result": child,
            "signal": lambda: pawl.wait_for("quoted", model),
            "request": lambda: self.offer.wait().value,
            "reply": lambda: ask.to(id=desk.detach())(0),
            "callback": lambda: pawl.callback(model).result(),
        }[place]
        input_model = model if place == "input" else Quote

        @pawl.durable(name=name)
        def main(q: input_model) -> None:
            value = q if place == "input" else read()
            if not place.endswith("argument"):
                pawl.wait_for("go")
            if value is not None:
                paid.append(price(value))

        self.main, self.code = main, (main, pay, reserve, produce, child, desk, inline)

    def store(self, client: pawl.Client, **options: Any) -> pawl.Execution[None]:
        """Starts an execution, and returns it when it has stored the quote."""
        with deployed(client, *self.code, **options):
            execution = client.start(self.main, Quote(**STORED))
            if self.place == "request":
                client.run(self.offer.to(id=execution.id), Quote(**STORED))
            elif ref := {"signal": "quoted", "callback": "callback"}.get(self.place):
                until_call(execution, ref)
                execution.signal(ref, STORED)
            if self.place.endswith("argument"):
                eventually(lambda: "the bank is down" in str(execution.why()))
            else:
                until_call(execution, "go")
        return execution

    def proceed(self, execution: pawl.Execution[None]) -> None:
        if self.place.endswith("argument"):
            retry(execution)
        elif self.place.endswith("compensation"):
            execution.cancel(force=True)
        else:
            execution.signal("go", 0)


def finish(execution: pawl.Execution[None]) -> None:
    with contextlib.suppress(pawl.ExecutionFailed):  # A cancellation starts the compensations.
        execution.result(timeout=DEADLINE)


def test_the_specification_lists_the_places() -> None:
    assert {"input", "callback"} <= set(PLACES)


@pytest.mark.parametrize("place", PLACES)
def test_renamed_field_stalls_at_every_place(client: pawl.Client, name: str, place: str) -> None:
    execution, paid = Release(place, name, Quote, None).store(client), []
    renamed = Release(place, name, RenamedQuote, paid)
    if place != "remote-result":  # The owner of the step has not registered its new type yet.
        assert re.search("stalls: .*discount", findings(client, *renamed.code))
    with deployed(client, *renamed.code):
        renamed.proceed(execution)
        until_stall(execution, "rebate is missing")
    with deployed(client, *Release(place, name, BothQuote, paid).code):
        retry(execution)
        finish(execution)
    assert paid == [500]


@pytest.mark.parametrize("place", PLACES)
def test_new_optional_field_continues_at_every_place(client: pawl.Client, name: str, place: str) -> None:
    execution, paid, stalls = Release(place, name, Quote, None).store(client), [], []
    noted = Release(place, name, NotedQuote, paid)
    assert not findings(client, *noted.code)
    with deployed(client, *noted.code, on_stall=stalls.append):
        noted.proceed(execution)
        finish(execution)
    assert (paid, stalls) == ([500], [])


def test_new_optional_field_keeps_the_order_and_keys_of_calls(client: pawl.Client, name: str) -> None:
    runs: list[Any] = []

    def release(model: Any, discount: int = 300) -> tuple[Any, ...]:
        @pawl.step(name=f"{name}_count")
        def count(quotes: list[model]) -> int:
            runs.append(quotes)
            return len(runs)

        @pawl.durable(name=f"{name}_child")
        def child(q: model) -> int:
            return count([q])

        @pawl.entity(name=f"{name}_ledger", rules="0.6")
        @dataclass
        class Ledger:
            def add(self, q: model) -> None: ...

        @pawl.durable(name=name)
        def main() -> str:
            digits, q = [], model(total=800, discount=discount)
            pawl.ref(Ledger, "k").add(q)
            pawl.Signal("unread", model).to(id=pawl.execution_id())(q)
            for _ in range(2):
                digits += [count([q]), count.options(key="once")([q, q]), child.options(key="once")(q)]
                pawl.wait_for("go")
            return "".join(map(str, digits))

        return main, count, child, Ledger

    with deployed(client, *(old := release(Quote))):
        execution = client.start(old[0])
        until_call(execution, "go")
    assert "(the field quotes.discount differs)" in findings(client, *release(NotedQuote, discount=1))
    noted = release(NotedQuote)
    for ref in "go", "go__2":
        with deployed(client, *noted):
            execution.signal("go", 0)
            if ref == "go":
                until_call(execution, "go__2")
            else:
                assert execution.result(timeout=DEADLINE) == "123423"
    assert pawl.replay(execution.record(), *noted).differences == []


def test_new_optional_parameter_matches_the_records_of_an_async_function(client: pawl.Client, name: str) -> None:
    runs: list[int] = []

    def release(**new_arguments: Any) -> tuple[Any, ...]:
        @pawl.step(name=f"{name}_bill")
        async def bill(total: int, coupon: int = 0) -> int:
            runs.append(total)
            return total - coupon

        @pawl.durable(name=name)
        async def main() -> list[int]:
            prices = await asyncio.gather(*(bill(total, **new_arguments) for total in (1, 2, 1)))
            await pawl.aio.wait_for("go")
            return prices

        return main, bill

    with deployed(client, *(old := release())):
        until_call(execution := client.start(old[0]), "go")
    assert "(the field coupon differs)" in findings(client, *release(coupon=1))
    with deployed(client, *release(coupon=0)):
        execution.signal("go", 0)
        assert (execution.result(DEADLINE), sorted(runs)) == ([1, 2, 1], [1, 1, 2])


def test_calls_that_differ_only_in_a_default_stay_separate(client: pawl.Client, name: str) -> None:
    @pawl.step(name=f"{name}_pay")
    def pay(who: str, tip: int = 0) -> None: ...

    def release(first: dict[str, int], second: dict[str, int]) -> tuple[Any, ...]:
        @pawl.durable(name=name)
        def main() -> None:
            pay("ann", **first)
            pay("ann", **second)
            pawl.wait_for("go")

        return main, pay

    with deployed(client, *(old := release({}, {"tip": 0}))):
        until_call(client.start(old[0]), "go")
    assert not findings(client, *release({"tip": 0}, {}))
    # The first call takes the second record, so the second call must not take the first one.
    assert "stalls: " in findings(client, *release({"tip": 0}, {"tip": 0}))


class Charge(BaseModel):
    order: str = "A-1"


class Refund(BaseModel):
    order: str = "A-1"
    reason: str = "goodwill"


class Reversal(Charge):
    reason: str = "goodwill"


def posting(name: str, annotation: Any, first: Any, second: Any, posted: list[Any], remote: bool = False):
    """Returns a program that posts two entries, and waits for a signal between them."""

    @pawl.step(name=f"{name}_post")
    def post(entry: annotation) -> None:
        posted.append(entry)

    call = pawl.remote_step(post.name, type(None)) if remote else post

    @pawl.durable(name=name)
    def main() -> None:
        call(entry=first)
        pawl.wait_for("go")
        call(entry=second)

    return main, post


@pytest.mark.parametrize(
    ("annotation", "other", "remote"),
    [
        (Charge | Refund, Refund(), False),
        (Refund | Charge, Refund(), False),
        (Charge, Reversal(), False),
        (list[Charge | Refund], Refund(), False),
        (Charge | Refund, Refund(), True),
        (Any, Refund(), False),
    ],
    ids=["union", "reversed-union", "subclass", "list", "remote", "any"],
)
def test_another_class_is_not_a_new_optional_field(client: pawl.Client, name: str, annotation, other, remote) -> None:
    posted: list[Any] = []
    charge, other = ([Charge()], [other]) if annotation == list[Charge | Refund] else (Charge(), other)
    with deployed(client, *(old := posting(name, annotation, charge, other, posted, remote))):
        until_call(execution := client.start(old[0]), "go")
    swapped = posting(name, annotation, other, charge, posted, remote)
    assert "passes other arguments" in findings(client, *swapped)
    with deployed(client, *swapped):
        execution.signal("go", 0)
        eventually(lambda: execution.info().stalled or len(posted) > 1)
    assert len(posted) == 1
    with deployed(client, *old):
        retry(execution)
        execution.result(DEADLINE)
    assert to_jsonable_python(posted) == to_jsonable_python([charge, other])


def test_member_of_a_union_may_gain_an_optional_field(client: pawl.Client, name: str) -> None:
    class Tipped(BaseModel):
        order: str = "A-1"
        tip: int = 0

    class Note(BaseModel):
        text: str

    posted: list[Any] = []
    with deployed(client, *(old := posting(name, Charge | Note, Charge(), Charge(), posted))):
        until_call(execution := client.start(old[0]), "go")
    with deployed(client, *posting(name, Tipped | Note, Tipped(), Tipped(), posted)):
        execution.signal("go", 0)
        execution.result(DEADLINE)
    assert posted == [Charge(), Tipped()]


def test_outdated_worker_declines_a_new_parameter(client: pawl.Client, name: str) -> None:
    @pawl.step(name=f"{name}_bill")
    def old(total: int) -> int:
        return total

    @pawl.step(name=old.name)
    def new(total: int, coupon: int = 0) -> int:
        return total - coupon

    @pawl.durable(name=name)
    def shop(coupon: int) -> int:
        return pawl.remote_step(old.name, int)(total=500, coupon=coupon)

    pawl.register(old, client=client)
    pawl.register(new, client=client)
    with deployed(client, shop):
        with deployed(client, old):
            assert client.run(shop, 0) == 500
            accepted, continued = client.start(shop, 100), client.start(shop, 100)
            for execution in accepted, continued:
                until_stall(execution, "newer code has written the argument coupon")
            resolve(accepted, old.name, again=True)
            assert accepted.result(timeout=DEADLINE) == 500
        with deployed(client, new):
            retry(continued)
            assert continued.result(timeout=DEADLINE) == 400
    assert [task.attempt for task in continued.tasks() if task.ref == old.name] == [1]


def test_start_may_have_a_removed_field(client: pawl.Client, name: str, caplog: pytest.LogCaptureFixture) -> None:
    @pawl.durable(name=name)
    def plain(total: int) -> int:
        return total

    @pawl.durable(name=name)
    def with_coupon(total: int, coupon: int = 0) -> int:
        return total - coupon

    for code in plain, with_coupon:
        with deployed(client, code):
            pass
    with deployed(client, plain):
        assert client.start(plain, 500).result(timeout=DEADLINE) == 500
        assert client.start(with_coupon, 500, 100).result(timeout=DEADLINE) == 500
    assert "this code ignores the field coupon" in caplog.text


def test_rollback_of_a_whole_program_keeps_a_new_input_field(client: pawl.Client, name: str) -> None:
    @pawl.step(name=f"{name}_bill")
    def old_bill(total: int) -> int:
        return total

    @pawl.step(name=old_bill.name)
    def new_bill(total: int, note: str = "") -> int:
        return total

    @pawl.durable(name=name)
    def old(total: int) -> int:
        billed = old_bill(total)
        pawl.wait_for("go")
        return billed

    @pawl.durable(name=name)
    def new(total: int, coupon: int = 0) -> int:
        billed = new_bill(total, "discounted" if coupon else "")
        pawl.wait_for("go")
        return billed - coupon

    with deployed(client, old, old_bill):
        pass
    with deployed(client, new, new_bill):
        plain, accepted, continued = (client.start(new, 500, coupon) for coupon in (0, 100, 100))
        for execution in plain, accepted, continued:
            until_call(execution, "go")
    with deployed(client, old, old_bill):
        for execution in plain, accepted, continued:
            execution.signal("go")
        assert plain.result(timeout=DEADLINE) == 500
        for execution in accepted, continued:
            until_stall(execution, "newer code has written the argument coupon")
        (stall,) = (reason for reason in accepted.why() if reason.remedy)
        resolve(accepted, stall.remedy.call_id, again=True)
        assert accepted.result(timeout=DEADLINE) == 500
    with deployed(client, new, new_bill):
        retry(continued)
        assert continued.result(timeout=DEADLINE) == 400


def test_outdated_worker_removes_a_nested_default_and_keeps_other_values() -> None:
    class Line(BaseModel):
        price: Decimal

    def bill(lines: list[Line]) -> None: ...

    changes = [{"add": ["lines", "lines.price"]}, {"add": ["lines.gift"]}]
    history = json.dumps({"earlier": 2, "changes": changes, "defaults": {"lines.gift": False}})
    signature, line = Signature(bill, "f"), '{"lines":[{"price":0.10000000000000000001%s}]}'
    assert step_input(signature, line % ',"gift":false', history) == line % ""
    with pytest.raises(OutdatedWorker, match=r"lines\.gift"):
        step_input(signature, line % ',"gift":0', history)


@pytest.mark.parametrize("by_name", [False, True])
def test_new_alias_is_a_rename_unless_the_name_is_still_read(by_name: bool) -> None:
    class Line(BaseModel, alias_generator=str.upper, populate_by_name=by_name):
        off: int = 0

    def bill(lines: list[Line]) -> None: ...

    history = json.dumps({"earlier": 1, "changes": [{"add": ["lines", "lines.off"]}]})
    with contextlib.nullcontext() if by_name else pytest.raises(pawl.PayloadError, match=r"lines\.off"):
        step_input(Signature(bill, "f"), '{"lines":[{"off":100}]}', history)


def test_object_that_accepts_any_field_drops_nothing() -> None:
    def variadic(total: int, **others: Any) -> None: ...

    history = json.dumps({"earlier": 2, "changes": [{"add": ["total"]}, {"add": ["coupon"]}]})
    text = '{"total":1,"coupon":2}'
    assert step_input(Signature(variadic, "f"), text, history) == text


def test_only_constant_defaults_are_declared() -> None:
    @dataclass
    class Limits:
        days: int = 3

    @dataclass
    class Order:
        limits: Limits = field(default_factory=Limits)
        tags: set[str] = field(default_factory=set)
        id: str = field(default_factory=lambda: uuid.uuid4().hex)

    def body(order: Order, size: int = 1, long: str = "x" * 300, opaque: Any = object()) -> None: ...  # noqa: B008

    declared = payload_type(Signature(body, "f").input)
    assert sorted(re.findall(r'"=(\w+)"', declared.input)) == ["days", "limits", "size", "tags"]
    assert "=" not in declared.result


def test_partial_model_of_a_remote_result_keeps_working(client: pawl.Client, name: str) -> None:
    class Partial(BaseModel):
        total: int
        fee: int = 0

    def owner(model: Any) -> Any:
        @pawl.step(name=f"{name}_quote")
        def produce() -> model:
            return model(**STORED)

        return produce

    @pawl.durable(name=name)
    def caller() -> int:
        return pawl.remote_step(f"{name}_quote", Partial)().total

    pawl.register(owner(RenamedQuote), client=client)
    with deployed(client, owner(Quote)), deployed(client, caller):
        assert client.start(caller).result(timeout=DEADLINE) == 800


def test_input_of_an_old_client_is_checked_after_many_declarations(client: pawl.Client, name: str) -> None:
    @pawl.durable(name=name)
    def hook(total: int, rebate: int = 0) -> int:
        return total - rebate

    for names in [["email"], [], ["discount"], *(["rebate", f"extra{i}"] for i in range(40))]:
        fields = json.dumps({f"?{key}": "int" for key in ("total", *names)})
        request = RegisterFunctionRequest(name=name, version=1, protocol=2, strict=True, forward_only=True)
        request.input_fields = request.fields.input = fields
        client.call(request)
    with deployed(client, hook):
        assert client.start(name, total=800, email="a@example.com", never_declared=1).result(DEADLINE) == 800
        until_stall(execution := client.start(name, **STORED), "the field discount, and rebate is missing")
        execution.terminate()


def test_new_optional_field_does_not_hide_a_repeat_in_the_next_round(client: pawl.Client, name: str) -> None:
    def release(model: Any) -> tuple[Any, ...]:
        @pawl.step(name=f"{name}_pay", retries=0)
        def pay(q: model) -> None:
            raise RuntimeError("no response")

        @pawl.durable(name=name)
        def main(round: int) -> None:
            with contextlib.suppress(pawl.StepFailed):
                pay.options(on_error="raise")(model(**STORED))
            if round == 0:
                pawl.wait_for("go")
                pawl.continue_with(1)

        return main, pay

    with deployed(client, *(old := release(Quote))):
        until_call(execution := client.start(old[0], 0), "go")
    with deployed(client, *release(NotedQuote)):
        execution.signal("go", 0)
        until_stall(execution, "may repeat")
        execution.terminate()


def shipping(name: str, parcel: Any, caught: Any = (), cleanup: Any = None) -> Any:
    """Returns a function that adds the lengths of its signals. After a caught error, it returns -1 or runs cleanup."""

    @pawl.durable(name=name)
    def main(waits: int) -> int:
        try:
            return sum(len(str(pawl.wait_for("shipped", parcel, timeout=6 * 3600))) for _ in range(waits))
        except caught as error:
            if cleanup is None:
                return -1
            timeout = error
        cleanup()
        raise timeout

    return main


@pytest.fixture
def own_cluster() -> Iterator[Cluster]:
    """A cluster for a test that skips time."""
    with Cluster(nodes=1) as running:
        yield running


@pytest.fixture
def own_client(own_cluster: Cluster) -> Iterator[pawl.Client]:
    with pawl.Client(own_cluster.address) as connected:
        yield connected


def send_unreadable_signal(client: pawl.Client, main: Any, waits: int = 1) -> pawl.Execution[int]:
    """Starts a function that expects a number, and sends it a text."""
    execution = client.start(main, waits)
    execution.signal("shipped", "P7", key="k")
    assert '1 signal named "shipped"' in until_reason(execution, "unreadable_signal").text
    return execution


def test_wait_keeps_an_unreadable_signal(own_cluster: Cluster, own_client: pawl.Client, name: str) -> None:
    with deployed(own_client, main := shipping(name, int)):
        execution = send_unreadable_signal(own_client, main, waits=3)
        execution.signal("shipped", "P7", key="k")
        execution.signal("shipped", "P88")
        own_cluster.control("/skip?by=1h")
    with deployed(own_client, shipping(name, str)):
        resolve(execution, "shipped", again=True)
        execution.signal("shipped", "P7", key="k")
        execution.signal("shipped", "P999")
        assert execution.result(DEADLINE) == len("P7P88P999")
    assert "unreadable_signal" not in [reason.kind for reason in execution.why()]


def test_valid_signal_ends_a_wait_with_an_unreadable_one(client: pawl.Client, name: str) -> None:
    with deployed(client, main := shipping(name, int)):
        execution = send_unreadable_signal(client, main)
        execution.signal("shipped", 1234, key="k")
        assert execution.result(DEADLINE) == 4


@pytest.mark.parametrize("remedy", ["fix", "valid signal", "decision", "cancellation"])
def test_timeout_after_an_unreadable_signal_stalls(
    own_cluster: Cluster, own_client: pawl.Client, name: str, remedy: str
) -> None:
    with deployed(own_client, main := shipping(name, int)):
        execution = send_unreadable_signal(own_client, main)
        own_cluster.control("/skip?by=7h")
        until_stall(execution, 'cannot read the signal "shipped"')
    with deployed(own_client, shipping(name, str if remedy == "fix" else int)):
        if remedy == "fix":
            retry(execution)
            assert execution.result(DEADLINE) == 2
        elif remedy == "valid signal":
            execution.signal("shipped", 1234)
            assert execution.result(DEADLINE) == 4
        elif remedy == "decision":
            resolve(execution, "shipped", error="")
            assert "arrived in time" in str(failure_of(execution.result, DEADLINE))
        else:
            execution.cancel()
            assert "canceled" in str(failure_of(execution.result, DEADLINE))


@pytest.mark.parametrize("caught", [pawl.TimedOut, pawl.BadSignal])
def test_caught_error_of_a_wait_lists_the_unreadable_signal(name: str, caught: Any) -> None:
    with Sandbox(main := shipping(name, int, caught)) as sandbox:
        execution = sandbox.start(main, 1)
        execution.signal("shipped", "P7")
        assert execution.result() == -1
        until_reason(execution, "unreadable_signal")
        assert pawl.replay(execution.record(), main).differences == []


def test_effect_after_a_timeout_lets_the_function_fail(name: str) -> None:
    @pawl.step(name=f"{name}_notify")
    def notify() -> None: ...

    with Sandbox(main := shipping(name, int, pawl.TimedOut, notify), notify) as sandbox:
        execution = send_unreadable_signal(sandbox.client, main)
        assert "arrived in time" in str(failure_of(execution.result))


def test_result_of_an_operator_is_checked(client: pawl.Client, name: str, caplog: pytest.LogCaptureFixture) -> None:
    @pawl.step(name=f"{name}_quote", retries=0)
    def produce() -> Quote:
        raise RuntimeError("the bank is down")

    @pawl.durable(name=name)
    def main() -> int:
        return price(produce())

    with deployed(client, main, produce):
        until_stall(execution := client.start(main), "the bank is down")
        stall = until_reason(execution, "stalled")
        shape = stall.remedy.result_shape
        assert "total" in shape and "discount" in shape and shape in stall.text
        for misread in "r-17", {"receipt": "r-17"}, {"sum": 800, "discount": 300}:
            with pytest.raises(pawl.ClusterError, match=re.escape(shape)):
                execution.resolve(produce.name, result=misread)

        execution.resolve(produce.name, result={"discount": 300})
        assert re.search("incomplete result: .*the field total is missing", caplog.text)
        execution.resolve(until_reason(execution, "supplied_result").remedy.call_id, result=Quote(**STORED))
        assert execution.result(DEADLINE) == 500


def test_check_warns_of_a_removed_call(client: pawl.Client, name: str, caplog: pytest.LogCaptureFixture) -> None:
    @pawl.step(name=f"{name}_notify")
    def notify(number: int) -> None: ...

    def release(first: bool, **options: Any) -> Any:
        @pawl.durable(name=name, **options)
        def main() -> None:
            if first:
                notify(1)
            pawl.wait_for("go")
            notify(2)

        return main

    with deployed(client, old := release(True), notify):
        until_call(execution := client.start(old), "go")
    assert not findings(client, old, notify)
    assert not findings(client, release(False, dropped=[notify.name]), notify)
    assert "no longer makes" not in caplog.text
    assert not findings(client, release(False), notify)
    assert f"the function no longer makes the recorded call {notify.name}" in caplog.text
    execution.terminate()


def test_check_finds_a_deleted_function_of_the_same_program(client: pawl.Client, name: str) -> None:
    def declare(suffix: str) -> Any:
        @pawl.durable(name=f"{name}_{suffix}")
        def main() -> None:
            pawl.wait_for("go")

        return main

    kept, deleted, foreign = [declare("a"), declare("b")], declare("c"), declare("other")
    with deployed(client, *kept, deleted, build=name), deployed(client, foreign):
        executions = [client.start(function) for function in (kept[0], deleted, foreign)]
        for execution in executions:
            until_call(execution, "go")
        _targets._declared.clear()
        kept = [declare("a"), declare("b")]
        assert [(f.execution_id, f.stalls) for f in pawl.check(client=client)] == [(executions[1].id, True)]
        assert not findings(client, *kept)  # The listed functions may be only a part of the program.
        for execution in executions:
            execution.terminate()


def test_check_only_warns_if_an_unnamed_program_is_split(
    client: pawl.Client, name: str, caplog: pytest.LogCaptureFixture
) -> None:
    def declare(suffix: str) -> Any:
        @pawl.durable(name=f"{name}_{suffix}")
        def main() -> None:
            pawl.wait_for("go")

        return main

    moved = declare("moved")
    with deployed(client, declare("a"), declare("b"), moved):
        until_call(execution := client.start(moved), "go")
        _targets._declared.clear()
        kept = [declare("a"), declare("b")]
        assert not pawl.check(client=client), kept
        assert f"{moved.name} {execution.id}: the function is not declared" in caplog.text
        execution.terminate()


@pytest.mark.parametrize("place", ["step-argument", "registered-compensation", "step-result", "signal"])
def test_drain_moves_an_execution_only_if_its_payloads_fit(client: pawl.Client, name: str, place: str) -> None:
    old = Release(place, name, Quote, None)
    pawl.register(*old.code, client=client, build=f"{name}/old")
    client.call(PromoteBuildRequest(name=f"{name}/old", force=True))
    execution = old.store(client, build=f"{name}/old")
    for model, status in (RenamedQuote, DrainItem.DIFFERENT), (NotedQuote, DrainItem.MOVABLE):
        build = f"{name}/{model.__name__.lower()}"
        with deployed(client, *Release(place, name, model, None).code, build=build):
            client.call(PromoteBuildRequest(name=build))
            item = client.call(ReplayOnBuildRequest(execution_id=execution.id, target=build)).item
            assert item.status == status, item
    execution.terminate()
