"""Interprets the programs of the ledger test with the Python SDK. test/ledger/README.md specifies the statements.

The interpreter is a coroutine, so that it serves def and async def functions. In a def function it never suspends,
because all calls block.
"""

import asyncio
import contextlib
import http.client
import inspect
import json
import os
from collections.abc import Callable, Coroutine
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path
from typing import Any

from pydantic import StrictInt

import pawl

Json = dict[str, Any]
Branch = Callable[[], Coroutine[Any, Any, Json]]
ABANDONED: Json = {"abandoned": True}


@dataclass
class Ticket:
    receipt: StrictInt


def call_bank(name: str, **request: Any) -> Json:
    attempt = pawl.attempt()
    request.update(step=name, execution=attempt.execution_id, ref=attempt.ref, program=os.getenv("LEDGER_PROGRAM"))
    request.update(key=attempt.idempotency_key, compensatedKey=attempt.compensated_key)
    request.update(tenant=pawl.context().get("tenant", ""), checkpoint=pawl.last_checkpoint(str) or "")
    with contextlib.closing(http.client.HTTPConnection(os.environ["LEDGER_BANK"])) as connection:
        connection.request("POST", "/", json.dumps(request).encode())
        reply = json.load(connection.getresponse())
    if reply["error"] == "unusable":
        return {"receipt": object()}
    if reply["error"] == "temporary":
        pawl.checkpoint(attempt.idempotency_key)
    if reply["error"]:
        raise pawl.Terminal("declined") if reply["error"] == "terminal" else ConnectionError("unavailable")
    return {"receipt": reply["receipt"]}


@pawl.step
def link(order: str, item: str, handle: pawl.Callback) -> Json:
    return call_bank("link", order=order, item=item, url=handle.url())


def bank_step(name: str, **options: Any) -> Any:
    def call(order: str, item: str, amount: int, nonce: str, receipt: int = 0) -> Json:
        return call_bank(name, order=order, item=item, amount=amount, nonce=nonce, receipt=receipt)

    return pawl.step(name=name, **options)(call)


REFUND = bank_step("refund")
STEPS = {
    "pay": bank_step("pay"),
    "wire": bank_step("wire", strict=True),
    "book": bank_step("book", compensation=bank_step("unbook")),
}
STEPS |= {
    f"{name}_inline": pawl.inline_step(
        f"{name}_inline", Json, strict=step.strict or None, compensation=step.compensation
    )
    for name, step in STEPS.items()
}
DROPPED = list(STEPS)
STEPS |= {name: bank_step(name) for name in ("alert", "once", "park_by_type")}
STEPS["park"] = bank_step("park", park=True, retries=0)


def run_blocking(branch: Branch) -> Any:
    try:
        branch().send(None)
    except StopIteration as end:
        return end.value
    raise AssertionError("a def function was suspended")


async def resolve(value: Any) -> Any:
    return await value if inspect.isawaitable(value) else value


async def run_async(branch: Branch) -> Json:
    return await branch()


async def in_order(blocks: list[Branch]) -> Json:
    return {"parts": [await block() for block in blocks]}


def parallel_blocking(form: int, limit: int, blocks: list[Branch]) -> list[Json]:
    if form % 3 == 0:
        return pawl.each(run_blocking, blocks, limit=limit)
    inline = form % 3 - 1
    futures = [pawl.spawn(run_blocking, block) for block in blocks[inline:]]
    return [run_blocking(block) for block in blocks[:inline]] + [future.result() for future in futures]


async def parallel_async(form: int, limit: int, blocks: list[Branch]) -> list[Json]:
    match form % 4:
        case 0:
            return await pawl.aio.each(run_async, blocks, limit=limit)
        case 1:
            return await asyncio.gather(*(block() for block in blocks))
        case 2:
            async with asyncio.TaskGroup() as group:
                tasks = [group.create_task(block()) for block in blocks]
        case _:
            tasks = [asyncio.create_task(block()) for block in blocks]
    return [await task for task in tasks]


def race_blocking(node: Json, body: Branch) -> Json:
    seconds = node["n"] / 1000
    if node["op"] == "select":
        return pawl.select(pawl.spawn(run_blocking, body), pawl.after(seconds)).result() or ABANDONED
    return pawl.race(partial(run_blocking, body), partial(pawl.sleep, seconds)) or ABANDONED


async def race_async(node: Json, body: Branch) -> Json:
    seconds = node["n"] / 1000
    if node["op"] == "select":
        work, timer = asyncio.create_task(body()), asyncio.create_task(asyncio.sleep(seconds, ABANDONED))
        await asyncio.wait([work, timer], return_when=asyncio.FIRST_COMPLETED)
        return await (work if work.done() else timer)
    try:
        match node["form"] % 3:
            case 0:
                return await pawl.aio.race(body, partial(asyncio.sleep, seconds, ABANDONED))
            case 1:
                return await asyncio.wait_for(body(), seconds)
            case _:
                async with asyncio.timeout(seconds):
                    return await body()
    except TimeoutError:
        return ABANDONED


@dataclass
class Scope:
    order: str
    suffix: str
    is_async: bool
    ask: Any = None  # the request of the running function
    nonce: str = ""
    path: str = ""  # identifies the iteration, also in an equal loop
    code: Json = field(default_factory=dict)
    collected: list[str] = field(default_factory=list)  # the errors that fail the function at its end
    refunds: list[Json] = field(default_factory=list)

    async def interpret(self, program: Json | None) -> Json:
        # The file represents the deployed code, so every replay reads it again.
        self.code = json.loads(Path(os.environ["LEDGER_CODE"], self.order).read_bytes())
        value = await self.eval(program or self.code["program"])
        if self.collected:
            raise pawl.Terminal("some items have failed")
        return {"version": 0 if program else self.code["version"], "value": value, "refunds": self.refunds}

    async def eval(self, node: Json) -> Json:
        api: Any = pawl.aio if self.is_async else pawl
        match node["op"]:
            case "pay":
                return await self.pay(node)
            case "sleep":
                await resolve(api.sleep(node["n"] / 1000))
            case "wait":
                signal = pawl.Signal(node["id"], Any)
                await resolve(signal.wait_async() if self.is_async else signal.wait())
            case "child":
                child: Any = pawl.remote_function(self.code["child"] + ("_async" if self.is_async else ""))
                if "key" in node:
                    child = child.options(key=self.order + node["key"] + self.suffix)
                output = await self.delegate(child, node)
                return {"parts": [output["value"]]}
            case "method":
                output = await self.delegate(pawl.ref(Wallet, self.order).spend, node)
                return {"receipt": output["count"], "parts": [output["value"]]}
            case "request":
                request = await resolve(self.ask.wait())
                value = {"receipt": request.value.receipt, "parts": [await self.eval(node["body"][0])]}
                request.reply(value)
                return value
            case "callback":
                done = pawl.callback(Ticket)
                await resolve(link(self.order, node["id"] + self.suffix, done.handle))
                return {"receipt": (await done if self.is_async else done.result()).receipt}
            case "handle":
                return await self.handle(node["kind"], *self.branches(node))
            case "repeat":
                return await self.repeat(node, *self.branches(node))
            case _:
                return await self.control(node, self.branches(node))
        return {}

    async def delegate(self, target: Any, node: Json) -> Json:
        """Runs a block in a child or a method, and registers its refunds."""
        output: Json = await resolve(target(order=self.order, program=node["body"][0], suffix=self.suffix))
        for transfer in output["refunds"]:
            pawl.compensate(REFUND, **transfer)
        self.refunds.extend(output["refunds"])
        return output

    async def control(self, node: Json, blocks: list[Branch]) -> Json:
        match node["op"]:
            case "seq" | "loop":
                return await in_order(blocks)
            case "all" | "each":
                parallel = parallel_async if self.is_async else parallel_blocking
                return {"parts": await resolve(parallel(node["form"], node.get("limit", 0), blocks))}
            case "race" | "select":
                body = partial(in_order, blocks)
                return await race_async(node, body) if self.is_async else race_blocking(node, body)
            case "if" | "since":
                branch = int(pawl.random() < 0.5 if node["op"] == "if" else pawl.since(node["id"]))
                return {"branch": branch, "parts": [await blocks[branch]()]}
            case "try":
                try:
                    value = await blocks[0]()
                finally:
                    with pawl.shield():
                        cleanup = await blocks[1]()
                return {"parts": [value, cleanup]}
            case "catch":
                with contextlib.suppress(pawl.StepFailed if node["kind"] == "failed" else pawl.Canceled):
                    return await in_order(blocks)
                return ABANDONED
            case "reject":
                raise pawl.Terminal("rejected")
        raise RuntimeError(f"cannot execute {node['op']}")

    async def handle(self, kind: str, block: Branch, handler: Branch) -> Json:
        try:
            return {"parts": [await block()]}
        except pawl.StepFailed as error:
            value = await handler()
            if kind == "rethrow":
                raise
            if kind == "wrap":
                raise pawl.Terminal("wrapped") from error
            if kind == "collect":
                self.collected.append(str(error))
            return {"branch": 1, "parts": [value]}

    async def repeat(self, node: Json, block: Branch, between: Branch) -> Json:
        op, errors = ("seq", [pawl.StepFailed]) if node["kind"] == "error" else ("race", [])
        with contextlib.suppress(*errors):
            if (value := await self.control(node | {"op": op}, [block])) != ABANDONED:
                return value
        value = await between()
        while True:
            with contextlib.suppress(*errors):
                return {"branch": 1, "parts": [await block(), value]}

    async def pay(self, node: Json) -> Json:
        undo, nonce = node.get("undo"), str(pawl.uuid()) if node.get("uuid") else self.nonce
        transfer = {"order": self.order, "item": node["id"] + self.suffix, "amount": node["n"], "nonce": nonce}
        if undo == "before":
            pawl.compensate(REFUND, **transfer)
        step = STEPS[node["step"] + ("_inline" if node.get("inline") else "")]
        if self.code["keys"]:
            step = step.options(key=node["id"] + self.path)
        if node.get("inline"):
            call = step(lambda: call_bank(node["step"], **transfer), input=transfer)
        else:
            call = step(**transfer)
        value: Json = await resolve(call)
        if undo == "after":
            pawl.compensate(REFUND, **transfer, **value)
        if undo:
            self.refunds.append(transfer | value)
        return value

    def branches(self, node: Json) -> list[Branch]:
        """Returns the iterations of a loop, or the blocks of another statement."""
        if node["op"] not in ("loop", "each"):
            return [partial(self.eval, child) for child in node.get("body", [])]
        suffixes = ["" if node.get("kind") == "equal" else f"_{i}" for i in range(node["n"])]
        scopes = [replace(self, suffix=self.suffix + text, path=f"{self.path}_{i}") for i, text in enumerate(suffixes)]
        return [partial(scope.eval, node["body"][0]) for scope in scopes]


@pawl.entity
@dataclass
class Wallet:
    count: int = 0

    def spend(self, order: str, program: Json, suffix: str = "") -> Any:
        self.count += 1
        return run_blocking(partial(Scope(order, suffix, is_async=False).interpret, program)) | {"count": self.count}


async def run_block(order: str, suffix: str, is_async: bool, block: Json) -> Json:
    """Runs statements that need no deployed file."""
    return await Scope(order, suffix, is_async, code={"keys": False}).eval(block)


def declare_both(name: str, body: Callable[[bool, Json], Any]) -> list[Any]:
    """Declares a def function and an async def function that pass their parameter `script` to a coroutine."""

    @pawl.function(name=name, strict=name.startswith("strict_"))
    def blocking(script: Json) -> Any:
        return run_blocking(partial(body, False, script))

    @pawl.function(name=f"{name}_async", strict=name.startswith("strict_"))
    async def awaiting(script: Json) -> Any:
        return await body(True, script)

    return [blocking, awaiting]


def declare(name: str, **options: Any) -> None:
    ask, ask_async = (pawl.request(function, "ask", Ticket, returns=Any) for function in (name, f"{name}_async"))

    @pawl.function(name=name, **options)
    def blocking(order: str, program: Json | None = None, suffix: str = "", nonce: str = "") -> Any:
        return run_blocking(partial(Scope(order, suffix, is_async=False, ask=ask, nonce=nonce).interpret, program))

    @pawl.function(name=f"{name}_async", **options)
    async def awaiting(order: str, program: Json | None = None, suffix: str = "", nonce: str = "") -> Any:
        return await Scope(order, suffix, is_async=True, ask=ask_async, nonce=nonce).interpret(program)


for prefix, strictness in {"": {}, "strict_": {"strict": True}}.items():
    declare(f"{prefix}plain", **strictness)
    declare(f"{prefix}timed", **strictness)
    declare(f"{prefix}dropped", dropped=DROPPED, **strictness)
