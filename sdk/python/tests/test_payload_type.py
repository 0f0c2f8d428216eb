"""Tests that the declaration of a payload's type runs no application code, and refuses no valid result."""

import uuid
from dataclasses import dataclass, field
from typing import Annotated, Any

import pytest
from pydantic import (
    AfterValidator,
    AliasPath,
    BaseModel,
    BeforeValidator,
    Field,
    PlainSerializer,
    PlainValidator,
    RootModel,
    WrapValidator,
    computed_field,
    field_validator,
    model_validator,
)
from support import DEADLINE, eventually

import pawl

calls: list[str] = []


@pytest.fixture
def name() -> str:
    return f"payload_type_{uuid.uuid4().hex[:8]}"


def count(name: str) -> int:
    calls.append(name)
    return len(calls)


@dataclass
class Constructed:
    number: int = 0

    def __init__(self, number: int = 0) -> None:
        self.number = number or count("constructor")


class Computed(BaseModel):
    @computed_field
    def number(self) -> int:
        return count("computed field")


class Validated(BaseModel):
    number: Annotated[int, AfterValidator(lambda _: count("validator"))] = Field(0, validate_default=True)


class Serialized(BaseModel):
    number: Annotated[int, PlainSerializer(lambda _: count("serializer"))] = 0


@dataclass
class Order:
    constructed: Constructed = field(default_factory=Constructed)
    computed: Computed = field(default_factory=Computed)
    validated: Validated = field(default_factory=Validated)
    serialized: Serialized = field(default_factory=Serialized)
    number: int = field(default_factory=lambda: count("factory"))


def test_registration_runs_no_code_of_a_default(client: pawl.Client, name: str) -> None:
    @pawl.step(name=name)
    def place(order: Order, other: Any = Computed()) -> None: ...  # noqa: B008

    calls.clear()
    pawl.register(place, client=client)
    assert calls == []


def test_registration_does_not_consume_an_iterator(client: pawl.Client, name: str) -> None:
    @pawl.step(name=f"{name}_draw")
    def draw(numbers: Any = iter([1, 2]), nested: Any = {"numbers": iter([3])}) -> list[int]:  # noqa: B006, B008
        return [*numbers, *nested["numbers"]]

    @pawl.durable(name=name)
    def main() -> list[int]:
        return draw()

    with pawl.Worker(main, draw, client=client):
        assert client.start(main).result(DEADLINE) == [1, 2, 3]


class Receipt(BaseModel):
    id: str


def to_receipt(value: Any) -> Any:
    return {"id": value["ref"] if isinstance(value, dict) else value}


class Payment(BaseModel):
    receipt: Receipt
    convert = field_validator("receipt", mode="before")(staticmethod(to_receipt))


class Cents(RootModel[int]):
    convert = model_validator(mode="before")(staticmethod(lambda value: value["cents"]))


class Legacy(Receipt):
    def __init__(self, **fields: Any) -> None:
        super().__init__(**to_receipt(fields))


class Nested(BaseModel):
    receipt: Receipt = Field(validation_alias=AliasPath("data", "receipt"))


REF, ID = {"ref": "r1"}, {"id": "r1"}
CONVERTED = {
    "object": (Annotated[Receipt, BeforeValidator(to_receipt)], "r1", ID),
    "optional": (Annotated[Receipt, BeforeValidator(to_receipt)] | None, REF, ID),
    "number": (Annotated[int, PlainValidator(lambda value: value["cents"])], {"cents": 5}, 5),
    "list": (Annotated[list[Receipt], WrapValidator(lambda v, check: check(list(map(to_receipt, v))))], [REF], [ID]),
    "field": (Payment, {"receipt": REF}, {"receipt": ID}),
    "root": (Cents, {"cents": 5}, 5),
    "constructor": (Legacy, REF, ID),
    "path": (Nested, {"data": {"receipt": ID}}, {"receipt": ID}),
}


def failing_payment(name: str, annotation: Any) -> tuple[Any, Any]:
    @pawl.step(name=f"{name}_pay", retries=0)
    def pay() -> annotation:
        raise RuntimeError("the bank is down")

    @pawl.durable(name=name)
    def main() -> Any:
        return pay()

    return main, pay


@pytest.mark.parametrize("case", CONVERTED)
def test_operator_supplies_a_result_that_a_validator_converts(client: pawl.Client, name: str, case: str) -> None:
    annotation, supplied, decoded = CONVERTED[case]
    main, pay = failing_payment(name, annotation)
    with pawl.Worker(main, pay, client=client):
        execution = client.start(main)
        eventually(lambda: "the bank is down" in str(execution.why()))
        execution.resolve(pay.name, result=supplied)
        assert execution.result(DEADLINE) == decoded


def test_result_is_checked_if_its_validator_runs_after_decoding(client: pawl.Client, name: str) -> None:
    main, pay = failing_payment(name, Annotated[Receipt, AfterValidator(lambda receipt: receipt)])
    with pawl.Worker(main, pay, client=client):
        execution = client.start(main)
        eventually(lambda: "the bank is down" in str(execution.why()))
        with pytest.raises(pawl.ClusterError, match="does not fit"):
            execution.resolve(pay.name, result="r1")
        execution.terminate()
