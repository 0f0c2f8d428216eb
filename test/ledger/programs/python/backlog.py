"""The function inbox, which waits for several names in each round."""

import asyncio
from functools import partial
from typing import Any

from interpreter import Json, declare_both, resolve, run_block

import pawl

BLOCKING_FORMS = "select", "cancel", "race", "spawn"
ASYNC_FORMS = "select", "cancel", "race", "tasks"


def open_wait(form: str, is_async: bool, channel: Any, source: Json) -> Any:
    """Returns a future, a task, or a function for a new branch of a race."""
    timeout = 3600 if source["timed"] else None
    wait = partial(channel.wait_async if is_async else channel.wait, timeout=timeout)
    if form == "race" and not source["stays"]:
        return wait
    if form == "spawn" and source["stays"]:
        return pawl.spawn(wait)
    return asyncio.create_task(wait()) if form == "tasks" else channel.receive(timeout=timeout)


async def first_of(form: str, is_async: bool, waits: list[Any]) -> Any:
    if form == "race":
        return await resolve((pawl.aio if is_async else pawl).race(*waits))
    if form == "tasks":
        done, _ = await asyncio.wait(waits, return_when=asyncio.FIRST_COMPLETED)
        return next(task for task in waits if task in done).result()
    return await (await pawl.aio.select(*waits)) if is_async else pawl.select(*waits).result()


async def consume(requests: dict[tuple[bool, str], Any], is_async: bool, backlog: Json) -> list[int]:
    forms, sources = ASYNC_FORMS if is_async else BLOCKING_FORMS, backlog["sources"]
    form, numbers = forms[backlog["form"] % len(forms)], []
    waits: list[Any] = [None] * len(sources)
    for _ in range(backlog["count"]):
        for i, source in enumerate(sources):
            if waits[i] is None:
                channel = requests[is_async, source["name"]] if source["request"] else pawl.Signal(source["name"], Json)
                waits[i] = open_wait(form, is_async, channel, source)
        received = await first_of(form, is_async, waits)
        message = received if isinstance(received, dict) else received.value
        for i, source in enumerate(sources):
            if i != message["source"] and not source["stays"] and form in ("cancel", "tasks"):
                waits[i].cancel()
            if i == message["source"] or not source["stays"]:
                waits[i] = None
        await run_block(backlog["order"], f"_{message['number']}", is_async, sources[message["source"]]["handler"])
        numbers.append(message["number"])
        if received is not message:
            received.reply({"receipt": message["number"]})
    return numbers


def declare_inboxes() -> list[Any]:
    functions = []
    for function in "inbox", "strict_inbox":
        requests = {
            (bool(suffix), name): pawl.request(function + suffix, name, Json, returns=Json)
            for suffix in ("", "_async")
            for name in "abc"
        }
        functions += declare_both(function, partial(consume, requests))
    return functions
