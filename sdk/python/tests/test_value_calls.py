"""Values and declarations in functions that run on a real node."""

from collections.abc import Callable
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from typing import Any
from uuid import UUID, uuid4

import pytest
from pydantic import BaseModel, Field
from support import eventually
from test_values import PARIS, Approved, Declined, Hidden, Login, Money

import pawl
from pawl.testing import Sandbox, SandboxError


@pawl.Step
def echo(value: Any) -> Any:
    return value


@dataclass
class Line:
    id: UUID = field(default_factory=uuid4)
    token: str | None = None

    def __post_init__(self) -> None:
        self.token = self.token or uuid4().hex


class Cart(BaseModel, frozen=True):
    id: UUID = Field(default_factory=uuid4, alias="cartId")
    created: datetime = Field(default_factory=lambda: datetime.now(PARIS.tzinfo))
    lines: list[Line] = Field(default_factory=list)


def stall_reason(run: pawl.Execution[Any]) -> str:
    return eventually(lambda: next((task.reason for task in run.tasks() if task.reason), ""))


def test_types_survive_inputs_results_and_signals() -> None:
    @pawl.Step
    def authorize(when: datetime) -> Approved | Declined:
        return Declined((when + timedelta(days=1)).isoformat())

    @pawl.Function
    def order(when: datetime) -> tuple[Approved | Declined, list[Any]]:
        return authorize(when), [pawl.wait_for("go"), pawl.wait_for("go"), pawl.wait_for("go", dict)]

    with Sandbox(authorize, order):
        run = order.start(PARIS)
        with pytest.raises(pawl.PayloadError, match="type Money, field amount"):
            run.signal("go", Money(amount=5))
        run.signal("go", None)
        run.signal("go")
        run.signal("go", None)
        assert run.result() == (Declined("2026-03-29T09:00:00+02:00"), [None, {}, {}])


def test_generated_defaults_are_the_same_in_every_replay() -> None:
    @pawl.Function
    def shop(cart: Cart) -> bool:
        future = pawl.spawn(pawl.remote_step("echo", Line), value={})
        values = [cart, future.result(), pawl.wait_for("more", dict[str, Line])]
        return echo(repr(values)) == repr(values) and future.result() == values[1]

    with Sandbox(echo, shop) as sandbox:
        for run, records in (sandbox.start("shop", {"lines": [{}, {"token": None}]}), 3), (shop.start(Cart()), 2):
            run.signal("more", {"a": {}})
            assert run.result() is True
            assert sum(task.ref.startswith("defaults") for task in run.tasks()) == records


def test_a_call_that_would_lose_a_value_stalls_before_its_effect() -> None:
    effects = []

    @pawl.Step
    def pay(money: Money) -> None:
        effects.append(money)

    @pawl.Step
    def sign_up() -> Login:
        effects.append("signed up")

    mistakes = {
        "arguments of pay: type Money, field money.amount": lambda: pay(Money(amount=5)),
        "arguments of pay: field money.amount: Field required": lambda: pay({}),
        "result of sign_up: type Login, field password": sign_up,
        "Approved and Declined have the same JSON": lambda: pawl.wait_for("verdict", Approved | Declined),
    }
    function = pawl.Function(lambda message: mistakes[message](), "mistake")
    with Sandbox(pay, sign_up, function):
        for message in mistakes:
            with pytest.raises(SandboxError, match=message):
                function.run(message)
    assert effects == []


def test_a_recorded_call_is_not_refused_in_a_replay(client: pawl.Client) -> None:
    def typed(value: Hidden) -> str: ...

    def program(body: Callable[..., str]) -> tuple[Any, Any]:
        step = pawl.Step(body, "store_note")
        return pawl.Function(lambda: [step(Hidden(note="x")), pawl.wait_for("go")], "noted"), step

    old = program(lambda value: "stored")
    with pawl.Worker(*old, client=client):
        run = client.start(old[0])
        run.wait_for("store_note", timeout=60)
    with pawl.Worker(*program(typed), client=client):
        run.signal("go", 1)
        assert run.result(60) == ["stored", 1]


@pytest.mark.parametrize(
    ("name", "body", "message"),
    [
        ("wire_unknown", lambda n: "sent without a currency", "has no parameter currency"),
        ("wire_missing", lambda n, currency, bank: "sent", "field bank: Field required"),
        ("wire_nan", lambda n, currency: {"fee": float("nan")}, "field fee: float"),
    ],
)
def test_a_step_waits_for_code_that_fits(client: pawl.Client, name: str, body: Any, message: str) -> None:
    def transfer() -> str:
        try:
            return pawl.remote_step(name)(n=5000, currency="JPY")
        except pawl.StepFailed:
            return "fallback"

    function = pawl.Function(transfer, f"call_{name}")
    with pawl.Worker(function, client=client):
        with pawl.Worker(pawl.Step(body, name), client=client):
            run = client.start(function)
            assert message in stall_reason(run)
        with pawl.Worker(pawl.Step(lambda n, currency: f"{n} {currency}", name), client=client):
            assert client.resume_parked(execution=run.id) == (name == "wire_nan")  # Only that body has returned.
            assert run.result(60) == "5000 JPY"
            assert client.run(pawl.remote_step(name), n=1, currency="EUR", ignored_by_jobs=True) == "1 EUR"


@pytest.mark.parametrize("error", [RuntimeError, pawl.Terminal])
def test_a_failed_task_shows_the_cause(client: pawl.Client, error: type[Exception]) -> None:
    def body() -> None:
        raise error("no payment") from ConnectionError("bank is down")

    step = pawl.Step(body, f"raise_{error.__name__}")
    with pawl.Worker(step, client=client):
        assert "caused by ConnectionError: bank is down" in stall_reason(client.start(step))


def test_a_call_never_runs_another_product_of_its_factory(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("pawl._targets._declared", {})

    def sender(bank: str) -> Any:
        @pawl.step
        def send() -> str:
            return bank

        return send

    steps = [sender("A"), sender("B"), sender("B")]
    function = pawl.function(name="send_one")(lambda index: steps[index]())
    with Sandbox():
        assert function.run(1) == function.run(2) == "B"
        with pytest.raises(SandboxError, match="send is declared twice"):
            function.run(0)
        with pytest.raises(ValueError, match="send is declared twice"):
            steps[0].start()


def test_a_duplicate_name_is_reported_with_both_locations() -> None:
    with pytest.raises(ValueError, match=r"twice, by test_value_calls\.echo \(.*:\d+\) and by support\.eventually"):
        pawl.Worker(echo, pawl.Step(eventually, "echo")).start()


def test_a_method_that_is_declared_outside_its_class_must_be_bound() -> None:
    class Bank:
        def send(self, cents: int) -> int:
            return cents

    assert pawl.Step(Bank().send)(5) == 5
    with pytest.raises(TypeError, match=r"Bank\.send is a method"):
        pawl.Worker(pawl.Step(Bank.send)).start()


def echo_each(names: set[str]) -> None:
    for name in names:
        echo([name, pawl.uuid()])


@pawl.Function
def use_set(form: str, names: set[str]) -> Any:
    match form:
        case "helper":
            return echo_each(names)
        case "comprehension":
            return [echo(name) for name in names - {"z"}]
        case "list":
            return pawl.each(echo, list(names), limit=1)
        case "join":
            return echo(",".join(names))
        case "pop":
            return echo(names.pop())
    return [echo(item) for item in [*sorted(names), *{1, 2}, sum(len(name) for name in names)]]


def test_the_kit_exposes_a_dependency_on_the_order_of_a_set() -> None:
    original = echo_each.__code__
    with Sandbox(echo, use_set):
        for form in "helper", "comprehension", "list", "join", "pop":
            with pytest.raises(SandboxError, match=r"test_value_calls\.py:\d+ iterates over a set"):
                use_set.run(form, set("abc"))
        assert use_set.run("independent", set("abc")) == ["a", "b", "c", 1, 2, 3]
    assert echo_each.__code__ is original
