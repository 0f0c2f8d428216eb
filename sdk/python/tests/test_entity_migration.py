"""Changes to the fields of an entity between deployments."""

import functools
import json
import re
import threading
from collections import defaultdict, deque
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from datetime import datetime
from decimal import Decimal
from typing import Any
from zoneinfo import ZoneInfo

import pytest
from pydantic import BaseModel, PrivateAttr, model_validator
from support import DEADLINE, eventually

import pawl
from pawl import _targets
from pawl.api.v1.entity_pb2 import GetEntityRequest, SetEntityRequest
from pawl.testing import Sandbox, SandboxError

State = dict[str, Any]


def rename(state: State, version: int) -> State:
    state["cents"] = state.pop("balance")
    return state


def old_account(name: str, **options: Any) -> Any:
    @pawl.entity(name=name, **options)
    @dataclass
    class Old:
        balance: int = 0

        def withdraw(self, cents: int) -> int:
            self.balance -= cents
            return self.balance

        def hold(self) -> int:
            pawl.wait_for("go")
            return self.withdraw(1)

        def expire(self) -> None:
            pawl.delete_entity()

    return Old


def new_account(name: str, **options: Any) -> Any:
    @pawl.entity(name=name, **options)
    @dataclass
    class New:
        cents: int = 0

        def withdraw(self, cents: int) -> int:
            self.cents -= cents
            return self.cents

        def hold(self) -> int:
            pawl.wait_for("go")
            return self.withdraw(1)

        def close(self) -> None:
            pawl.delete_entity()

    return New


def store(client: pawl.Client, entity: str, key: str, state: State) -> None:
    client.call(SetEntityRequest(type=entity, key=key, state=json.dumps(state)))


def stored(client: pawl.Client, entity: str, key: str) -> Any:
    return json.loads(client.call(GetEntityRequest(type=entity, key=key)).entity.state or "null")


def await_stall(call: pawl.Execution[Any], caplog: pytest.LogCaptureFixture, reason: str) -> None:
    eventually(lambda: call.info().stalled and reason in caplog.text)


@pytest.fixture(autouse=True)
def temporary_declarations(monkeypatch: pytest.MonkeyPatch) -> None:
    """Deletes the competing versions of each entity, because later tests serve all declarations of the process."""
    monkeypatch.setattr(_targets, "_declared", dict(_targets._declared))


@pytest.fixture
def serve() -> Iterator[Callable[[type], Sandbox]]:
    sandboxes: list[Sandbox] = []

    def start(entity: type) -> Sandbox:
        sandboxes.append(Sandbox(entity).__enter__())
        sandboxes[0].serve()
        return sandboxes[0]

    yield start
    sandboxes[0].__exit__(None)


def test_a_state_is_migrated_once(serve: Callable[[type], Sandbox]) -> None:
    entity = new_account("Once", state_version=2, migrate=rename)
    client, ada, bob = serve(entity).client, pawl.ref(entity, "ada"), pawl.ref(entity, "bob")
    store(client, "Once", "ada", {"balance": 100, "other": 1})
    assert (ada.state().cents, stored(client, "Once", "ada")) == (100, {"balance": 100, "other": 1})
    assert ada.withdraw.run(0) == 100
    assert stored(client, "Once", "ada") == {"cents": 100, "other": 1, "pawl.version": 2}
    assert [ada.withdraw.run(30) for _ in range(3)] == [70, 40, 10]
    assert pawl.ref("Once", "ada").state() == {"cents": 10, "other": 1}

    assert (bob.state().cents, bob.withdraw.run(0), stored(client, "Once", "bob")) == (0, 0, None)
    ada.close.run()
    assert (ada.withdraw.run(1), stored(client, "Once", "ada")) == (-1, {"cents": -1, "pawl.version": 2})
    store(client, "Once", "ada", {"pawl.version": "2"})
    with pytest.raises(SandboxError, match=r"field pawl\.version"):
        ada.withdraw.run(1)


def test_an_open_call_is_migrated_and_old_code_leaves_the_state_to_new_code(
    client: pawl.Client, caplog: pytest.LogCaptureFixture
) -> None:
    old, new = old_account("Rolled"), new_account("Rolled", state_version=2, migrate=rename)
    with pawl.Worker(old, client=client):
        client.run(pawl.ref(old, "a").withdraw, -101)
        held = client.start(pawl.ref(old, "a").hold)
        eventually(lambda: len(list(held.tasks())) > 2)
    assert pawl.check(new, client=client) == []
    with pawl.Worker(new, client=client):
        held.signal("go")
        assert held.result(DEADLINE) == 100
    [finding] = pawl.check(old, client=client)
    assert finding.stalls and "has version 2" in finding.reason
    with pytest.raises(pawl.PayloadError, match="has version 2"):
        pawl.ref(old, "a").state(client=client)
    with pawl.Worker(old, client=client):
        call = client.start(pawl.ref(old, "a").withdraw, 30)
        await_stall(call, caplog, "has version 2")
    with pawl.Worker(new, client=client):
        assert call.result(DEADLINE) == 70


def test_a_renamed_field_stalls_a_strict_entity_and_otherwise_logs_a_warning(
    client: pawl.Client, caplog: pytest.LogCaptureFixture
) -> None:
    plain, strict = new_account("Renamed"), new_account("Renamed", strict=True)
    reason = "stored field balance, and cents would get the default"
    with pawl.Worker(plain, client=client):
        client.run(pawl.ref(plain, "a").withdraw, 0)
        store(client, "Renamed", "a", {"balance": 100})
        assert client.run(pawl.ref(plain, "a").withdraw, 0) == 0 and reason in caplog.text
    caplog.clear()
    with pawl.Worker(strict, client=client):
        call = client.start(pawl.ref(strict, "a").withdraw, 30)
        await_stall(call, caplog, reason)
    with pawl.Worker(new_account("Renamed", strict=True, state_version=2, migrate=rename), client=client):
        assert call.result(DEADLINE) == 70


def refuse(state: State, version: int) -> State:
    raise pawl.Terminal("no")


@pytest.mark.parametrize(
    ("name", "migrate", "reason"),
    [
        ("Raises", refuse, "migrate failed for version 1: Terminal"),
        ("ReturnsNone", lambda state, version: None, "migrate returned NoneType"),
        ("Misfits", lambda state, version: {"cents": "many"}, "field cents"),
    ],
)
def test_a_broken_migration_stalls_and_loses_nothing(
    client: pawl.Client, caplog: pytest.LogCaptureFixture, name: str, migrate: Any, reason: str
) -> None:
    broken = new_account(name, state_version=2, migrate=migrate)
    with pawl.Worker(broken, client=client):
        client.run(pawl.ref(broken, "new").withdraw, 1)
        store(client, name, "a", {"balance": 100})
        [finding] = pawl.check(broken, client=client)
        assert finding.stalls and reason in finding.reason
        call = client.start(pawl.ref(broken, "a").withdraw, 30)
        await_stall(call, caplog, reason)
        assert [finding.execution_id for finding in pawl.check(broken, client=client)] == [call.id]
    assert stored(client, name, "a") == {"balance": 100}
    with pawl.Worker(new_account(name, state_version=2, migrate=rename), client=client):
        assert call.result(DEADLINE) == 70


def test_a_renamed_field_keeps_its_time_zone_and_digits(serve: Callable[[type], Sandbox]) -> None:
    @pawl.entity(state_version=2, migrate=lambda state, _: {"deadline": state["due"], "rate": state["rate"]})
    @dataclass
    class Loan:
        deadline: datetime | None = None

        def touch(self) -> None:
            pass

    client, loan, rate = serve(Loan).client, pawl.ref(Loan, "a"), '"rate":0.12345678901234567890123'
    state = f'{{"due":"2026-01-02T00:00:00+09:00",{rate},"pawl.types":{{"/due":"zone:Asia/Tokyo"}}}}'
    client.call(SetEntityRequest(type="Loan", key="a", state=state))
    loan.touch.run()
    assert loan.state().deadline.tzinfo == ZoneInfo("Asia/Tokyo")
    assert rate in client.call(GetEntityRequest(type="Loan", key="a")).entity.state


def test_a_validator_cannot_undo_a_change_with_an_old_field(serve: Callable[[type], Sandbox]) -> None:
    @pawl.entity
    class Validated(BaseModel):
        cents: int = 0

        @model_validator(mode="before")
        @classmethod
        def _convert(cls, data: State) -> State:
            data = {"cents": data["fallback"]} | data if "fallback" in data else dict(data)
            return rename(data, 1) if "balance" in data else data

        def withdraw(self, cents: int) -> int:
            self.cents -= cents
            return self.cents

    client = serve(Validated).client
    store(client, "Validated", "a", {"other": 1, "balance": 100})
    with pytest.raises(SandboxError, match=r"field cents: .* old stored field balance; .* migrate"):
        pawl.ref(Validated, "a").withdraw.run(30)
    store(client, "Validated", "b", {"fallback": 100})
    assert [pawl.ref(Validated, "b").withdraw.run(30) for _ in range(3)] == [70, 40, 10]


def test_a_changed_private_attribute_stalls_unless_it_is_derived(serve: Callable[[type], Sandbox]) -> None:
    class Line(BaseModel):
        _notes: list[str] = []

    @pawl.entity(strict=True)
    class Inbox(BaseModel):
        ids: list[str] = []
        lines: list[Line] = []
        _seen: set[str] = set()
        _index: set[str] = set()
        _lock: Any = PrivateAttr(default_factory=threading.Lock)
        _token: list[int] = PrivateAttr(default_factory=lambda: [id(object())])

        def model_post_init(self, context: Any) -> None:
            self._index = set(self.ids)

        @functools.cached_property
        def _sorted(self) -> list[str]:
            return sorted(self.ids)

        def add(self, id: str) -> list[str]:
            with self._lock:
                self.ids.append(id)
                self.lines.append(Line())
                self._index.add(id)
            return self._sorted

        def see(self, id: str) -> None:
            self._seen.add(id)

        def note(self) -> None:
            self.lines[1]._notes.append("x")

    serve(Inbox)
    inbox = pawl.ref(Inbox, "a")
    assert [inbox.add.run(id) for id in "ba"] == [["b"], ["a", "b"]]
    with pytest.raises(SandboxError, match=r"field lines\.1\._notes"):
        inbox.note.run()
    with pytest.raises(SandboxError, match=r"field _seen: .* declare it as a field of Inbox"):
        pawl.ref(Inbox, "b").see.run("x")


def test_a_private_cache_only_causes_a_warning_unless_the_entity_is_strict(
    serve: Callable[[type], Sandbox], caplog: pytest.LogCaptureFixture
) -> None:
    @pawl.entity
    class Prices(BaseModel):
        _cache: dict[str, int] = {}

        def price(self, sku: str) -> int:
            return self._cache.setdefault(sku, len(sku))

    serve(Prices)
    assert [pawl.ref(Prices, "a").price.run(sku) for sku in ("a", "bc")] == [1, 2]
    assert caplog.text.count("entity Prices: field _cache: the method changed") == 1


def test_a_dataclass_keeps_a_bound_and_stalls_for_other_attributes(serve: Callable[[type], Sandbox]) -> None:
    @pawl.entity(strict=True)
    @dataclass
    class Recent:
        items: deque[int] = field(default_factory=lambda: deque(maxlen=2))
        groups: dict[int, deque[int]] = field(default_factory=dict)
        calls = 0

        def __post_init__(self) -> None:
            self._seen: set[int] = set()

        def add(self, item: int) -> list[list[int]]:
            self._temporary = [item]
            self.items.extend(self._temporary)
            del self._temporary
            self.groups.setdefault(7, deque(maxlen=1)).append(item)
            return [list(self.items), list(self.groups[7])]

        def see(self) -> None:
            self._seen.add(1)

        def count(self) -> None:
            self.calls += 1

    serve(Recent)
    assert [pawl.ref(Recent, "a").add.run(item) for item in range(3)][-1] == [[1, 2], [2]]
    assert pawl.ref(Recent, "a").state().items.maxlen == 2
    for method, name in ("see", "_seen"), ("count", "calls"):
        with pytest.raises(SandboxError, match=f"field {name}: the method changed"):
            pawl.ref(Recent, method).method(method).run()


def test_check_reports_renamed_fields_and_removed_methods(
    client: pawl.Client, caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    old = old_account("Checked")
    assert pawl.check(old, client=client) == []
    with pawl.Worker(old, client=client):
        for key in "abc":
            client.run(pawl.ref(old, key).withdraw, -100)
        timer = client.start(pawl.ref(old, "a").expire.options(delay=86400))
    monkeypatch.setattr("pawl._worker.check_entities._PAGE", 2)
    renamed = 'key "a" and 2 more: the code does not know the stored field balance, and cents would get the default'

    assert pawl.check(new_account("Checked"), client=client) == []
    assert renamed in caplog.text and f"Checked.expire {timer.id} stalls" in caplog.text
    state, call = pawl.check(new_account("Checked", strict=True), client=client)
    assert (state.function, state.execution_id, state.stalls) == ("Checked", "", True) and renamed in state.reason
    assert (call.function, call.execution_id, call.stalls) == ("Checked.expire", timer.id, True)
    [call] = pawl.check(old_account("Checked", version=2), client=client)
    assert call.execution_id == timer.id and "version 1" in call.reason

    monkeypatch.setattr("pawl._worker.check_entities._MAX_STATES", 2)
    assert pawl.check(old, client=client) == []
    assert "only the first 2 of the 3 states" in caplog.text


def test_check_accepts_a_deployment_that_works(client: pawl.Client, caplog: pytest.LogCaptureFixture) -> None:
    plain, strict = new_account("Working"), new_account("Working", strict=True)
    with pawl.Worker(plain, client=client):
        client.run(pawl.ref(plain, "a").withdraw, 0)
    store(client, "Working", "broken", {"cents": "many"})
    assert [finding.stalls for finding in pawl.check(plain, client=client)] == [True]

    store(client, "Working", "a", {"cents": 1, "removed": 2})
    store(client, "Working", "masked", {"cents": "***"})
    assert pawl.check(plain, client=client) == []
    assert all(text in caplog.text for text in ("stored field removed", 'key "broken"', "masked values"))
    [finding] = pawl.check(strict, client=client)
    assert str(finding).startswith('Working stalls: the state of key "broken": field cents')


@pytest.mark.parametrize("options", [{"state_version": 2}, {"migrate": rename}, {"state_version": 0}])
def test_a_version_and_a_migration_are_declared_together(options: State) -> None:
    with pytest.raises(TypeError, match="state_version"):
        new_account("Invalid", **options)


LOSSY_VALUES: list[tuple[str, Any, str]] = [
    ("rate", Decimal("0.1"), "rate: .* float instead of Decimal"),
    ("rate", 2**53 + 1, "rate: .* another value"),
    ("counts", defaultdict(int), "counts: .* dict instead of defaultdict"),  # The JSON is unchanged.
    ("groups", defaultdict(lambda: [1]), "groups: .* another default_factory"),
    ("extra", (1, 2), "extra: .* list instead of tuple"),
    ("extra", {7: 100}, "extra: .* key of type int"),
    ("extra", {"a": [Decimal("1.10")]}, r"extra\.a\.0: .* str instead of Decimal"),
    ("_seen", {"payment"}, "_seen: the method changed"),
    ("_count", 3, "_count: the method changed"),
]


@pytest.mark.parametrize("strict", [True, False])
def test_a_value_that_would_change_stalls_a_strict_entity_and_otherwise_logs_a_warning(
    serve: Callable[[type], Sandbox], caplog: pytest.LogCaptureFixture, strict: bool
) -> None:
    @pawl.entity(strict=strict)
    @dataclass
    class Values:
        rate: float = 0
        extra: Any = None
        counts: dict[str, int] = field(default_factory=dict)
        groups: defaultdict[int, list[int]] = field(default_factory=lambda: defaultdict(list))
        prices: set[tuple[str, Decimal]] = field(default_factory=set)
        due: datetime | None = None

        def harmless(self, prices: set[tuple[str, Decimal]]) -> None:
            self.rate, self.extra, self._lock = 1, {"a": [1, 1.0, None]}, threading.Lock()
            self.prices, self.due = prices, pawl.now().astimezone(ZoneInfo("Asia/Tokyo"))
            self.groups[7].append(1)

        def assign(self, index: int) -> None:
            setattr(self, *LOSSY_VALUES[index][:2])

    serve(Values)
    for _ in range(2):
        pawl.ref(Values, "a").harmless.run({("a", Decimal("1.10"))})
    assert "entity Values" not in caplog.text
    for index, (_, _, reason) in enumerate(LOSSY_VALUES):
        assign = pawl.ref(Values, str(index)).assign
        if strict:
            with pytest.raises(SandboxError, match=f"field {reason}"):
                assign.run(index)
        else:
            assign.run(index)
            assert re.search(f"entity Values: field {reason}", caplog.text)
