"""Inputs and entity states that were written before a field was renamed."""

import json
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

import pytest
from pydantic import AliasChoices, BaseModel, Field
from support import DEADLINE, eventually
from typing_extensions import TypedDict

import pawl
from pawl import _targets
from pawl._declared_fields import declare_fields
from pawl._field_history import input_problem
from pawl._payload import Signature
from pawl.api.v1.build_pb2 import ListBuildsRequest, PromoteBuildRequest

RENAMED = "does not know the field cents, and price is missing"


@pytest.fixture(autouse=True)
def temporary_declarations(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(_targets, "_declared", dict(_targets._declared))


class OldLine(BaseModel):
    cents: int = 0


class NewLine(BaseModel):
    price: int = 0


class AliasedLine(BaseModel):
    price: int = Field(0, validation_alias=AliasChoices("price", "cents"))


def old(month: int, cents: int = 900, note: str = "") -> None: ...
def renamed(month: int, price: int = 900, note: str = "") -> None: ...
def removed(month: int, note: str = "") -> None: ...
def added(month: int, cents: int = 900, note: str = "", plan: str = "") -> None: ...
def both(month: int, cents: int = 900, price: int = 900, note: str = "") -> None: ...
def required(month: int, plan: str, cents: int = 900) -> None: ...
def retyped(month: int, cents: list[int]) -> None: ...
def variadic(month: int, price: int = 900, **others: Any) -> None: ...
def old_lines(lines: list[OldLine]) -> None: ...
def new_lines(lines: list[NewLine]) -> None: ...
def aliased_lines(lines: list[AliasedLine]) -> None: ...


INPUT = {"month": 1, "cents": 100, "source": "web", "_scheduledTime": 1}
LINES = {"lines": [{"cents": 1}]}


@pytest.mark.parametrize(
    ("origins", "code", "data", "problem"),
    [
        ([old], renamed, INPUT, RENAMED),
        ([renamed, old], renamed, INPUT, RENAMED),
        ([renamed], renamed, INPUT, ""),
        ([old], removed, INPUT, ""),
        ([old], added, INPUT, ""),
        ([removed, old], renamed, INPUT, ""),
        ([renamed, both, old], renamed, INPUT, ""),
        ([both], renamed, INPUT, ""),
        ([old], variadic, INPUT, ""),
        ([old], required, INPUT, "field plan"),
        ([old], retyped, INPUT, "field cents"),
        ([old], added, {"month": "invalid"}, ""),
        ([old_lines], new_lines, LINES, "field lines.cents, and lines.price is missing"),
        ([old_lines], aliased_lines, LINES, ""),
        ([None], renamed, {"month": 1, "cents": 1, "note": ""}, RENAMED),
        ([None], old, {"month": 1, "_scheduledTime": 1}, ""),
    ],
)
def test_comparison(origins: list[Any], code: Callable[..., None], data: dict[str, Any], problem: str) -> None:
    declared = [json.loads(declare_fields(Signature(f, "f").input.shape)) if f else "*" for f in origins]
    arguments = Signature(code, "f"), json.dumps(data), json.dumps({"input": declared, "state": []})
    found = input_problem(*arguments, forward_only=False)
    assert problem in found if problem else not found
    strictest = input_problem(*arguments, forward_only=True)
    in_stages = origins in ([removed, old], [renamed, both, old])
    assert RENAMED in strictest if code is variadic or in_stages else strictest == found


def test_only_current_declarations_explain_an_invalid_new_input() -> None:
    def required_price(month: int, price: int) -> None: ...

    def problem(code: Any, current: Any, forward_only: bool = False) -> str:
        declared = [json.loads(declare_fields(Signature(f, "f").input.shape)) for f in (code, old, current)]
        origins = json.dumps({"input": declared[:2], "current": declared[2:], "state": []})
        return input_problem(Signature(code, "f"), json.dumps(INPUT), origins, forward_only)

    for code in required, required_price:
        assert not problem(code, current=code)
        assert problem(code, current=old)
        assert problem(code, current=code, forward_only=True)
    assert RENAMED in problem(renamed, current=renamed)


def promote(client: pawl.Client, build: str, percent: int = 100) -> str:
    request = ListBuildsRequest(application=build.partition("/")[0])
    eventually(lambda: any(b.name == build and b.workers and not b.unserved for b in client.call(request).builds))
    return "\n".join(client.call(PromoteBuildRequest(name=build, percent=percent)).warnings)


@pytest.mark.parametrize("strict", [True, False])
def test_round_with_a_renamed_parameter(client: pawl.Client, caplog: pytest.LogCaptureFixture, strict: bool) -> None:
    name = f"membership_{strict}".lower()

    @pawl.function(name=name, strict=strict)
    def before(month: int, cents: int = 900) -> int:
        if month == 1:
            pawl.wait_for("go")
            pawl.continue_with(month=2, cents=cents)
        return cents

    @pawl.function(name=name, strict=strict)
    def after(month: int, price: int = 900) -> int:
        return price

    with pawl.Worker(before, client=client, build=f"{name}/1"), pawl.Worker(after, client=client, build=f"{name}/2"):
        promote(client, f"{name}/1")
        execution = client.start(before, 1, 100)
        promote(client, f"{name}/2")
        execution.signal("go", 1)
        if strict:
            eventually(lambda: execution.info().stalled)
            promote(client, f"{name}/1")
        assert execution.result(timeout=DEADLINE) == (100 if strict else 900)
        assert RENAMED in caplog.text


class OldWallet(TypedDict, total=False):
    cents: int


class NewWallet(TypedDict, total=False):
    price: int


def test_renamed_key_of_a_typed_dict_stalls_and_a_rollback_keeps_migrated_keys(
    client: pawl.Client, caplog: pytest.LogCaptureFixture
) -> None:
    def account(wallet_type: Any, key: str, **options: Any) -> Any:
        @pawl.entity(name="TypedAccount", strict=True, **options)
        @dataclass
        class Account:
            wallet: wallet_type = field(default_factory=dict)

            def add(self, amount: int) -> int:
                self.wallet[key] = self.wallet.get(key, 0) + amount
                return int(self.wallet[key])

        return Account

    def migrate(state: dict[str, Any], version: int) -> dict[str, Any]:
        return {"wallet": {"price": state["wallet"]["cents"]}}

    before, fixed = account(OldWallet, "cents"), account(NewWallet, "price", state_version=2, migrate=migrate)
    add = pawl.ref(before, "a").add
    with (
        pawl.Worker(before, client=client, build="typed/1"),
        pawl.Worker(account(NewWallet, "price"), client=client, build="typed/2"),
        pawl.Worker(fixed, client=client, build="typed/3"),
    ):
        promote(client, "typed/1")
        assert client.run(add, 100) == 100
        promote(client, "typed/2")
        call = client.start(add, -30)
        eventually(lambda: call.info().stalled and "wallet.cents, and wallet.price is missing" in caplog.text)
        promote(client, "typed/3")
        assert call.result(timeout=DEADLINE) == 70
        assert "those calls run on build typed/3" in promote(client, "typed/1")
        assert client.run(add, -30) == 40
