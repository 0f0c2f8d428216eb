"""The entity account, and the function teller that calls it."""

import contextlib
from dataclasses import dataclass
from functools import partial
from typing import Any

from interpreter import Json, declare_both, resolve, run_block, run_blocking

import pawl


async def teller(is_async: bool, withdrawal: Json) -> Json:
    api: Any = pawl.aio if is_async else pawl
    order = withdrawal["order"]
    method = pawl.ref(withdrawal["entity"], order).method(withdrawal["method"])
    call = partial(method, order=order, program=withdrawal["program"])
    with contextlib.suppress(*((pawl.StepFailed, pawl.TimedOut) if withdrawal["catches"] else ())):
        await resolve(api.race(call, partial(api.wait_for, "stop")) if withdrawal["races"] else call())
    return await run_block(order, "", is_async, withdrawal["after"])


def declare_account(name: str) -> type:
    @pawl.entity(name=name, strict=name.startswith("strict_"))
    @dataclass
    class Account:
        cents: int = 0

        def withdraw(self, order: str, program: Json) -> None:
            for node in program["body"]:
                receiver = pawl.ref("account", order + node["id"]).deposit
                match node["op"]:
                    case "deposit":
                        receiver(cents=node["n"])
                    case "detach":
                        receiver.detach(cents=node["n"])
                    case _:
                        run_blocking(partial(run_block, order, "", False, node))
                if node["op"] != "sleep":
                    self.cents -= node.get("n", 0)

        def timed_withdraw(self, order: str, program: Json) -> None:
            self.withdraw(order, program)

        def deposit(self, cents: int) -> Json:
            self.cents += cents
            return {"cents": self.cents}

    return Account


def declare_accounts() -> list[Any]:
    declarations: list[Any] = []
    for prefix in "", "strict_":
        declarations.append(declare_account(f"{prefix}account"))
        declarations += declare_both(f"{prefix}teller", teller) + declare_both(f"{prefix}timed_teller", teller)
    return declarations
