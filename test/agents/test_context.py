import copy
import io
import json
import logging
import queue
from collections import deque
from dataclasses import dataclass
from datetime import date
from enum import Enum
from types import SimpleNamespace

import pytest
from pydantic import BaseModel

import pawl
from pawl._agents.context import ContextSnapshot, is_mutable


@dataclass(frozen=True)
class Frozen:
    days: list[date]


class Profile(BaseModel):
    born: date | None = None


DAY = date(2030, 1, 2)


def run_in_parallel(context, *tools):
    before, results = repr(context), []
    for tool in tools:
        snapshot = ContextSnapshot(context, "tool")
        tool(own := snapshot.for_attempt())
        results.append((snapshot, json.dumps(snapshot.changes(own))))
    assert repr(context) == before
    for snapshot, changes in results:
        snapshot.apply(json.loads(changes))
    return context


@pytest.mark.parametrize(
    ("context", "tools", "expected"),
    [
        (Frozen([]), [lambda c: c.days.append(DAY)] * 2, Frozen([DAY, DAY])),
        (Profile(), [lambda c: setattr(c, "born", DAY)], Profile(born=DAY)),
        ([1], [lambda c: c.append(2), lambda c: c.append(3)], [1, 2, 3]),
        ({"old": 1}, [lambda c: c.pop("old"), lambda c: c.update(new=2)], {"new": 2}),
        ({"a": {"x": 1}}, [lambda c: c["a"].update(y=2), lambda c: c["a"].pop("x")], {"a": {"y": 2}}),
        ({"seen": {1}}, [lambda c: c["seen"].add(2), lambda c: c["seen"].add(3)], {"seen": {1, 2, 3}}),
        (SimpleNamespace(), [lambda c: setattr(c, "n", 1)], SimpleNamespace(n=1)),
    ],
)
def test_changes_survive_json_and_merge(context, tools, expected):
    assert run_in_parallel(context, *tools) == expected


@pytest.mark.parametrize("value", [Enum("Unimportable", "a").a, object()])
def test_a_value_that_a_replay_cannot_restore_is_refused(value):
    with pytest.raises(pawl.Terminal, match="context field when"):
        run_in_parallel({}, lambda c: c.update(when=value))


@pytest.mark.parametrize("value", [True, "a", 1])
def test_concurrent_writes_of_one_field_fail_visibly(value):
    with pytest.raises(pawl.Terminal, match="both changed the context field refunded"):
        run_in_parallel({"refunded": None}, *[lambda c: c.update(refunded=value)] * 2)


@dataclass
class Account:
    balance: int = 100


@dataclass
class Bank:
    accounts: list
    current: object = None


@dataclass
class TypedBank:
    accounts: dict[int, Account]
    current: Account | None = None


@pytest.mark.parametrize("typed", [False, True])
def test_two_references_to_one_object_stay_shared(typed):
    def withdraw(bank):
        (vars(bank.current) if typed else bank.current)["balance"] -= 30

    def select(number):
        return lambda bank: setattr(bank, "current", bank.accounts[number])

    def detach(bank):
        bank.current = copy.copy(bank.current)

    durable = TypedBank({0: Account(), 1: Account()}) if typed else Bank([{"balance": 100}, {"balance": 100}])
    plain = copy.deepcopy(durable)
    for tool in (select(0), select(1), withdraw, withdraw, select(0), withdraw, detach, withdraw):
        tool(plain)
        assert run_in_parallel(durable, tool) == plain


def test_only_a_context_with_changeable_data_is_mutable():
    assert all(map(is_mutable, [{}, Account(), Frozen([]), Profile()]))
    assert not any(map(is_mutable, [None, "tenant", Frozen((DAY,)), Account(object())]))


def test_a_change_of_a_plain_object_fails_visibly():
    class Wallet:
        def __init__(self):
            self.left = 100

    assert run_in_parallel({"wallet": Wallet()}, lambda c: c.update(seen=c["wallet"].left))["seen"] == 100
    with pytest.raises(pawl.Terminal, match="context field wallet"):
        run_in_parallel({"wallet": Wallet()}, lambda c: setattr(c["wallet"], "left", 40))


class Session:
    def __init__(self):
        self.left, self._spent, self.db, self.pool = 4, 0, io.StringIO(), None


class Client(Session):
    def close(self):
        pass


class Slots:
    __slots__ = ("left",)


@pytest.mark.parametrize(
    ("context", "tool"),
    [
        (Bank(Session()), lambda c: setattr(c.accounts, "left", 1)),
        (Bank(Session()), lambda c: setattr(c.accounts, "_spent", 3)),
        (Bank(Client()), lambda c: setattr(c.accounts, "left", 1)),
        (Bank({"left": 4, "log": print}), lambda c: c.accounts.update(left=1)),
        (Bank(Bank([], io.StringIO())), lambda c: c.accounts.accounts.append(1)),
        (Bank(deque()), lambda c: c.accounts.append(1)),
        (Bank(b"old"), lambda c: setattr(c, "accounts", b"new")),
        (Session(), lambda c: setattr(c, "_spent", 3)),
        (Client(), lambda c: setattr(c, "left", 1)),
        (Account(), lambda c: setattr(c, "undeclared", 1)),
        (Slots(), lambda c: setattr(c, "left", 1)),
        ({7: 4}, lambda c: c.update({7: 1})),
        (set(), lambda c: c.add(1)),
    ],
)
def test_a_change_that_cannot_be_recorded_fails_visibly(context, tool):
    with pytest.raises(pawl.Terminal, match="has run, but a replay could not restore its change"):
        run_in_parallel(context, tool)


def test_clients_may_connect_lazily_and_change_their_internal_state():
    class Proxy:
        def __getattr__(self, name):
            return self

    def tool(context):
        context.pool = context.nested.pool = io.StringIO()
        context.client._spent = context.left = 1
        context.jobs.put(context.proxy.payment.create)
        context.log.debug("paid")

    context = Session()
    vars(context).update(nested=Session(), client=Client(), proxy=Proxy(), jobs=queue.Queue(), log=logging.getLogger())
    run_in_parallel(context, tool)
    assert (context.left, context.pool) == (1, context.nested.pool)


def test_the_advice_for_an_object_without_json_is_not_an_annotation():
    with pytest.raises(pawl.Terminal, match="store that object elsewhere"):
        run_in_parallel(TypedBank({}), lambda c: c.accounts.update({1: object()}))


def test_an_object_in_an_unannotated_collection_changes_in_place():
    run_in_parallel(Bank([account := Account()]), lambda c: setattr(c.accounts[0], "balance", 1))
    assert account == Account(1)
