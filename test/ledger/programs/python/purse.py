"""The releases of the entity purse, which have different fields."""

from functools import partial
from typing import Any

from interpreter import Json, run_block, run_blocking
from pydantic import BaseModel, model_validator

import pawl


class Line(BaseModel):
    id: int
    age: int = 0


class TaggedLine(Line):
    tag: int = 0


class First(BaseModel):
    balance: int = 0
    lines: list[Line] = []


class AddedFields(BaseModel):
    tips: int = 0
    lines: list[TaggedLine] = []


class Added(AddedFields):
    balance: int = 0


class Renamed(AddedFields):
    cents: int = 0


class Validator(Renamed):
    @model_validator(mode="before")
    @classmethod
    def _convert(cls, state: Json) -> Json:
        return rename(state)


def rename(state: Json) -> Json:
    others = {name: value for name, value in state.items() if name != "balance"}
    return others | {"cents": state["balance"]} if "balance" in state else state


def declare_purse(name: str, release: str, fields: Any, version: int) -> type:
    amount, scale = "cents" if issubclass(fields, Renamed) else "balance", 10 if version == 3 else 1

    def migrate(state: Json, stored_version: int) -> Json:
        state = rename(state) if stored_version < 2 else state
        return state | {"cents": state["cents"] * scale}

    @pawl.entity(name=name, strict=name != "purse", state_version=version, migrate=migrate if version > 1 else None)
    class Purse(fields):
        def add(self, order: str, cents: int, program: Json) -> Json:
            view = {"release": release, "cents": getattr(self, amount) // scale, "ages": [x.age for x in self.lines]}
            setattr(self, amount, getattr(self, amount) + cents * scale)
            for line in self.lines:
                line.age += 1
            if fields is First:
                self.lines.append(Line(id=len(self.lines)))
            else:
                view |= {"tips": self.tips, "tags": [line.tag for line in self.lines]}
                self.tips += 1
                self.lines.append(TaggedLine(id=len(self.lines), tag=cents))
            run_blocking(partial(run_block, order, "", False, program))
            return view

    return Purse


def purse_releases() -> dict[str, list[Any]]:
    releases = {
        "first": (First, 1),
        "added": (Added, 1),
        "renamed": (Renamed, 2),
        "scaled": (Renamed, 3),
        "unmigrated": (Renamed, 1),
        "validator": (Validator, 1),
    }
    return {
        release: [declare_purse(name, release, *details) for name in ("purse", "strict_purse")]
        for release, details in releases.items()
    }
