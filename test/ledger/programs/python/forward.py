"""Interprets the forward-only programs of the ledger test. test/ledger/forward/README.md specifies the statements.

The interpreter is a coroutine, so that it serves def and async def functions. In a def function it never suspends,
because all calls block.
"""

import contextlib
import http.client
import inspect
import json
import os
from collections.abc import Coroutine
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Any

import pawl

Json = dict[str, Any]
FINISHED, ABANDONED = 1, -1
MAX_ATTEMPTS = 3
RACE_SECONDS = 10
WAIT_SECONDS = 20 * 60


def call_bank(step: str, **fields: Any) -> Json:
    attempt = pawl.attempt()
    request = {**fields, "step": step, "execution": attempt.execution_id, "task": attempt.task_id}
    request.update(ref=attempt.ref, key=attempt.idempotency_key, compensatedKey=attempt.compensated_key)
    with contextlib.closing(http.client.HTTPConnection(os.environ["LEDGER_BANK"])) as connection:
        connection.request("POST", "/", json.dumps(request).encode())
        reply = json.load(connection.getresponse())
    match reply["error"]:
        case "":
            return {"receipt": reply["receipt"]}
        case "bug":
            raise NameError("the step has a bug")
        case "unusable":
            return {"receipt": object()}
        case "decline":
            raise pawl.Terminal("declined")
        case "throttle":
            raise pawl.RetryAfter(10)
    raise ConnectionError("unavailable")


def bank_step(name: str, **options: Any) -> Any:
    def call(order: str, item: str, cents: int) -> Json:
        return call_bank(name, order=order, item=item, cents=cents)

    return pawl.step(name=name, **options)(call)


@pawl.step
def link(order: str, item: str, handle: pawl.Callback) -> Json:
    return call_bank("link", order=order, item=item, url=handle.url())


READ = bank_step("read", read_only=True)
REFUND = bank_step("refund")
STEPS = {
    "pay": bank_step("pay"),
    "book": bank_step("book", compensation=bank_step("unbook")),
    "wire": bank_step("wire", retries=1, compensation=bank_step("unwire", retries=1)),
    "once": bank_step("once", retries=0),
    "inline": pawl.inline_step("inline", Json, retries=1),
}


def run_blocking(coroutine: Coroutine[Any, Any, Any]) -> Any:
    try:
        coroutine.send(None)
    except StopIteration as end:
        return end.value
    raise AssertionError("a def function was suspended")


async def resolve(value: Any) -> Any:
    return await value if inspect.isawaitable(value) else value


def with_options(target: Any, node: Json, **options: Any) -> Any:
    options["on_error"] = node.get("raise") and "raise"
    return target.options(**{name: value for name, value in options.items() if value})


@dataclass
class Scope:
    order: str
    program: Json
    results: dict[str, int]
    attempt: int
    api: Any = pawl  # pawl.aio in an async def function
    deployment: Json = field(default_factory=dict)

    async def interpret(self) -> Json:
        # The file represents the deployed code, so every replay reads it again.
        self.deployment = json.loads(Path(os.environ["LEDGER_CODE"], self.order).read_bytes())
        await self.eval(self.program)
        return {"results": self.results}

    async def eval(self, node: Json) -> int:
        if node["id"] == self.deployment["broken"]:
            raise NameError("the function has a bug")
        match node["op"]:
            case "pay":
                await self.pay(node)
            case "child" | "method" | "detach":
                await self.delegate(node)
            case "loop" | "dun":
                await self.repeat(node["op"], node["body"][0])
            case "wait" | "signal" | "callback" | "read":
                self.results[node["id"]] = await self.receive(node)
            case "sleep":
                await resolve(self.api.sleep(1))
            case "reject":
                raise pawl.Terminal("rejected")
            case _:
                await self.control(node, node["body"])
        return FINISHED

    async def receive(self, node: Json) -> Any:
        if node["op"] == "read":
            return (await resolve(READ(self.order, node["id"], 0)))["receipt"]
        if node["op"] == "callback":
            answer = pawl.callback(timeout=WAIT_SECONDS)
            await resolve(link(self.order, node["body"][0]["id"], answer.handle))
            return (answer.result() if self.api is pawl else await answer)["receipt"]
        name, timeout = ("ticket", None) if node["op"] == "wait" else ("signal", WAIT_SECONDS)
        signal = pawl.Signal(name, int)
        return signal.wait(timeout=timeout) if self.api is pawl else await signal.wait_async(timeout=timeout)

    async def control(self, node: Json, body: list[Json]) -> None:
        branch = (lambda block: run_blocking(self.eval(block))) if self.api is pawl else self.eval
        match node["op"]:
            case "seq":
                for block in body:
                    await self.eval(block)
            case "each":
                await resolve(self.api.each(branch, body, limit=node["limit"]))
            case "catch":
                try:
                    self.results[node["id"]] = await self.eval(body[0])
                except pawl.StepFailed:
                    self.results[node["id"]] = ABANDONED
                except pawl.Canceled:
                    if not node.get("greedy"):
                        raise
                    self.results[node["id"]] = ABANDONED
            case "race":
                winner = self.api.race(partial(branch, body[0]), partial(self.api.sleep, RACE_SECONDS))
                self.results[node["id"]] = await resolve(winner) or ABANDONED
            case "continue":
                pawl.continue_with(self.order, body[0], self.results, 0)
            case op:
                raise RuntimeError(f"cannot execute {op}")

    async def repeat(self, op: str, block: Json) -> None:
        for attempt in range(self.attempt, MAX_ATTEMPTS):
            await self.eval(block)
            if self.results[block["id"]] == FINISHED:
                return
            await resolve(self.api.sleep(1))
            if op == "dun":
                pawl.continue_with(self.order, self.program, self.results, attempt + 1)
        raise pawl.Terminal("no attempt has succeeded")

    async def pay(self, node: Json) -> None:
        transfer = {"order": self.order, "item": node["id"], "cents": node.get("cents") or self.results[node["price"]]}
        if node.get("undo"):
            pawl.compensate(REFUND, **transfer)
        step = with_options(STEPS[node["name"]], node, key=None if self.deployment["unclear"] else node.get("key"))
        if node["name"] == "inline":
            call = step(lambda: call_bank("inline", **transfer), input=transfer)
        else:
            call = step(**transfer)
        self.results[node["id"]] = (await resolve(call))["receipt"]

    async def delegate(self, node: Json) -> None:
        target = FUNCTIONS[node["name"]] if node["op"] == "child" else pawl.ref(Till, self.order).spend
        key, program = node.get("key") and self.order + node["key"], node["body"][0]
        target = with_options(target, node, key=key, compensation=node.get("undo") and reverse)
        if node["op"] == "detach":
            await resolve(target.detach(self.order, program, {}, 0))
            return
        self.results.update((await resolve(target(self.order, program, {}, 0)))["results"])
        if key and self.deployment["unclear"]:
            pawl.compensate(REFUND, self.order, program["id"], program["cents"])


def blocking(order: str, program: Json, results: dict[str, int], attempt: int) -> Any:
    return run_blocking(Scope(order, program, results, attempt).interpret())


async def awaiting(order: str, program: Json, results: dict[str, int], attempt: int) -> Any:
    return await Scope(order, program, results, attempt, pawl.aio).interpret()


FUNCTIONS = {
    "plain": pawl.durable(name="plain")(blocking),
    "async": pawl.durable(name="async")(awaiting),
    "timed": pawl.durable(name="timed", time_limit=3600)(blocking),
    "classic": pawl.function(name="classic", strict=True)(blocking),
}


@pawl.durable
def reverse(order: str, program: Json, results: dict[str, int], attempt: int) -> Any:
    return REFUND(order, program["id"], program["cents"])


@pawl.entity(rules="0.6")
@dataclass
class Till:
    count: int = 0

    def spend(self, order: str, program: Json, results: dict[str, int], attempt: int) -> Any:
        self.count += 1
        return blocking(order, program, results, attempt)


EAGER = os.environ["LEDGER_EAGER"] == "true"
pawl.serve(concurrency=1000, lease_time=20, eager_replay=EAGER, keep_time=0 if EAGER else 0.1)
