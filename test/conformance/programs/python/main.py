"""The conformance program of the Python SDK. test/conformance/README.md specifies its behaviour.

The interpreter is a coroutine, so that it serves both styles. In a def function it never suspends, because all calls
block. With CONFORMANCE_ASYNC=1, the functions are async def.
"""

import contextlib
import copy
import hashlib
import http.client
import inspect
import itertools
import json
import logging
import os
import threading
import time
from collections.abc import Callable, Coroutine, Iterator, Sequence
from dataclasses import dataclass, field, make_dataclass, replace
from datetime import UTC, datetime, timedelta
from functools import partial
from typing import Any
from urllib.parse import urlsplit

from pydantic import TypeAdapter

import pawl

CONFIG = json.loads(os.environ["CONFORMANCE"])
ASYNC = os.environ.get("CONFORMANCE_ASYNC") == "1"
FORWARD_ONLY: bool = CONFIG.get("forwardOnly", False)
STEPS: dict[str, Any] = {}
FUNCTIONS: dict[str, Any] = {}
ENTITIES: dict[str, type] = {}
REQUESTS: dict[tuple[str, str], pawl.RequestType[Any, Any]] = {}
IS_CLIENT = CONFIG["run"] is not None
UNSTABLE_CALLS = itertools.count()
log = logging.getLogger("conformance")
log.addHandler(pawl.TaskLogHandler())


class CardDeclined(Exception):
    pass


class PaymentFailed(Exception):
    pass


class LimitExceeded(Exception):
    pass


pawl.terminal_errors(LimitExceeded)


@dataclass
class Sample:
    at: datetime
    pair: tuple[int, int]
    names: dict[int, str]


def summarize(value: Any) -> Any:
    return [value.at.astimezone(UTC).year, sum(value.pair), value.names[7]] if isinstance(value, Sample) else value


def unstable() -> str:
    """Returns another string in each call. It uses no random generator, which would stall a forward-only function."""
    return hashlib.sha256(f"{os.getpid()} {next(UNSTABLE_CALLS)}".encode()).hexdigest()


def run_blocking(coroutine: Coroutine[Any, Any, Any]) -> Any:
    try:
        coroutine.send(None)
    except StopIteration as end:
        return end.value
    raise AssertionError("a blocking script was suspended")


async def settled(value: Any) -> Any:
    return await value if inspect.isawaitable(value) else value


def styled(body: Callable[..., Coroutine[Any, Any, Any]]) -> Callable[..., Any]:
    """Returns the code of a branch in the style of the function."""
    return body if ASYNC else lambda *args: run_blocking(body(*args))


@dataclass
class Scope:
    test: str = ""
    variant: int = 0
    index: int = 0
    futures: dict[str, pawl.Future[Any]] = field(default_factory=dict)
    notes: list[Any] = field(default_factory=list)
    function: str = ""
    entity: Any = None
    request: Any = None
    handle: pawl.Callback | None = None

    def branch(self, script: Any) -> Callable[[], Any]:
        return styled(lambda: self.eval(script))

    async def eval(self, script: Any) -> Any:
        if not isinstance(script, list):
            return script
        interaction = self.send, self.receive, self.entity_state, self.inline_or_recording
        for group in (self.anywhere, self.in_step, self.call, self.control, self.parallel, *interaction):
            if (value := await group(script)) is not NotImplemented:
                return value
        raise AssertionError(f"unknown operation {script[0]}")

    async def anywhere(self, script: list[Any]) -> Any:
        match script:
            case ["do", *scripts]:
                return [await self.eval(e) for e in scripts][-1]
            case ["list", *scripts]:
                return [await self.eval(e) for e in scripts]
            case ["step", name, e]:
                step = STEPS.get(name) or pawl.remote_step(name)
                return summarize(await settled(step(test=self.test, arg=await self.eval(e))))
            case ["error", message]:
                raise CardDeclined(message)
            case ["caused", message, cause]:
                raise PaymentFailed(message) from CardDeclined(cause)
            case ["context"]:
                return dict(pawl.context())
            case ["terminal", kind, message, data]:
                raise pawl.Terminal(message, type=kind, data=data)
            case ["retry_after", millis, message]:
                raise pawl.RetryAfter(millis / 1000, message)
            case ["panic"]:
                raise AssertionError("boom")
            case ["big", size]:
                return "x" * size
            case ["not_json"]:
                return object()
            case ["unstable"]:
                return unstable()
            case ["print", text]:
                os.write(1, f"{text}\n".encode())
                return None
            case ["emit", e]:
                return pawl.emit(await self.eval(e))
            case ["threads"]:
                return threading.active_count()
            case ["check"]:
                return {finding.execution_id: "stalls" if finding.stalls else "changes" for finding in pawl.check()}
        return NotImplemented

    async def in_step(self, script: list[Any]) -> Any:
        match script:
            case ["checkpoint", e]:
                return pawl.checkpoint(await self.eval(e))
            case ["last_checkpoint"]:
                return pawl.last_checkpoint()
            case ["task_log", text]:
                return log.info("%s", text)
            case ["resource"]:
                return pawl.resource(str)
            case ["step_domain"]:
                return pawl.attempt().step_domain
            case ["publish", handle]:
                url = pawl.Callback(**handle).url()
                post_to_driver({"test": self.test, "url": url})
                return {"url": url}
        return NotImplemented

    async def call(self, script: list[Any]) -> Any:
        match script:
            case ["task", name, input]:
                return await settled(pawl.task(name)(input))
            case ["workflow", name, input]:
                return await settled(pawl.workflow(name)(input))
            case ["child", name, child]:
                return await settled(pawl.remote_function(name)(test=self.test, script=child))
            case ["detach", name, child]:
                return await settled(pawl.remote_function(name).detach(test=self.test, script=child))
            case ["continue", following]:
                pawl.continue_with(self.test, following)
            case ["sleep", millis]:
                return await settled(pawl.sleep(millis / 1000))
            case ["sleep_until", millis]:
                return await settled(pawl.sleep_until(pawl.now() + timedelta(milliseconds=millis)))
            case ["wait", name, millis]:
                return await settled(pawl.wait_for(name, timeout=millis / 1000 or None))
            case ["wait_sample", name]:
                return summarize(await settled(pawl.Signal(name, Sample).wait()))
            case ["now"]:
                return round(pawl.now().timestamp() * 1000)
            case ["uuid"]:
                return str(pawl.uuid())
            case ["random"]:
                return pawl.random()
            case ["since", tag, e]:
                return await self.eval(e) if pawl.since(tag) else None
            case ["state", state]:
                return pawl.set_state(state)
            case ["compensate", name, e]:
                step = STEPS.get(name) or pawl.remote_step(name)
                return pawl.compensate(step, test=self.test, arg=await self.eval(e))
        return NotImplemented

    async def control(self, script: list[Any]) -> Any:
        match script:
            case ["log", text]:
                log.info("%s", text)
            case ["repeat", count, e]:
                for index in range(count):
                    await replace(self, index=index).eval(e)
            case ["index"]:
                return self.index
            case ["note", e]:
                self.notes.append(await self.eval(e))
            case ["notes"]:
                return list(self.notes)
            case ["try", e]:
                return await self.attempt(e)
            case ["finally", e, cleanup]:
                try:
                    return await self.eval(e)
                finally:
                    await self.eval(cleanup)
            case ["ignore", e]:
                with contextlib.suppress(BaseException):
                    await self.eval(e)
            case ["shield", e]:
                with pawl.shield():
                    return await self.eval(e)
            case ["canceled"]:
                return pawl.canceled()
            case ["block", millis]:
                time.sleep(millis / 1000)
            case ["variant", *scripts]:
                return await self.eval(scripts[min(self.variant, len(scripts) - 1)])
            case _:
                return NotImplemented
        return None

    async def parallel(self, script: list[Any]) -> Any:
        match script:
            case ["each", count, limit, e]:
                work = styled(lambda index: replace(self, index=index).eval(e))
                return await settled(pawl.each(work, range(count), limit=limit))
            case ["all" | "shuffled" as operation, *scripts]:
                order = list(range(len(scripts)))
                if operation == "shuffled":
                    order.sort(key=lambda _: unstable())
                values = await settled(pawl.each(styled(lambda index: self.eval(scripts[index])), order))
                return [values[order.index(index)] for index in range(len(order))]
            case ["race", *scripts]:
                return await settled(pawl.race(*map(self.branch, scripts)))
            case ["spawn", name, e]:
                self.futures[name] = pawl.spawn(self.branch(e))
                return None
            case ["await", name]:
                return await self.futures[name] if ASYNC else self.futures[name].result()
        return NotImplemented

    async def send(self, script: list[Any]) -> Any:
        match script:
            case ["call", name, options, child]:
                undo = FUNCTIONS.get(options.get("compensation"))
                return await call_with(FUNCTIONS[name], options, undo, self.test, child)
            case ["method", name, key, options, child]:
                entity = pawl.ref(ENTITIES[name], key)
                undo = (
                    entity.revert
                    if options.get("compensation") == "revert"
                    else FUNCTIONS.get(options.get("compensation"))
                )
                return await call_with(entity.change, options, undo, self.test, child)
            case ["request", function, name, options, e]:
                start = {"test": self.test, "script": options["start"]} if "start" in options else None
                target = REQUESTS[function, name].to(key=options.get("to", ""), id=options.get("id", ""), start=start)
                return await call_with(target, options, None, await self.eval(e))
            case ["send", _, name, options, e] if IS_CLIENT:
                with pawl.Client() as client:
                    return client.execution(options["id"]).signal(name, await self.eval(e), key=options["key"])
            case ["send", function, name, options, e]:
                signal = pawl.Signal(name, Any)
                target = signal.to(id=options["id"]) if "id" in options else signal.to(function, key=options["to"])
                return await settled(target(await self.eval(e)))
            case ["step_in", name, domain, e]:
                step = (STEPS.get(name) or pawl.remote_step(name)).options(domain=await self.eval(domain))
                return await settled(step(test=self.test, arg=await self.eval(e)))
            case ["step_raising", name, e]:
                return await settled(STEPS[name].options(on_error="raise")(test=self.test, arg=await self.eval(e)))
            case ["find", name, key]:
                return FUNCTIONS[name].find(key).id
        return NotImplemented

    async def receive(self, script: list[Any]) -> Any:
        match script:
            case ["receive", name, millis, e]:
                request = await settled(REQUESTS[self.function, name].wait(timeout=millis / 1000 or None))
                return await replace(self, request=request).eval(e)
            case ["payload"]:
                return summarize(self.request.value)
            case ["reply", e]:
                return self.request.reply(await self.eval(e))
            case ["reject", kind, message, data]:
                return self.request.reject(message, type=kind, data=data)
            case ["callback" | "callback_sample" as operation, millis, e]:
                done = pawl.callback(Any if operation == "callback" else Sample, timeout=millis / 1000 or None)
                await replace(self, handle=done.handle).eval(e)
                return summarize(await done if ASYNC else done.result())
            case ["handle"]:
                return self.handle
        return NotImplemented

    async def entity_state(self, script: list[Any]) -> Any:
        match script:
            case ["append", e]:
                self.entity.items.append(await self.eval(e))
                return len(self.entity.items)
            case ["field", name]:
                return copy.deepcopy(getattr(self.entity, name))
            case ["entity_key"]:
                return pawl.entity_key()
            case ["delete_entity"]:
                return pawl.delete_entity()
            case ["entity_items", name, key]:
                return pawl.ref(ENTITIES[name], key).state().items
        return NotImplemented

    async def inline_or_recording(self, script: list[Any]) -> Any:
        match script:
            case ["inline", name, stored, captured]:
                arg, value = await self.eval(stored), await self.eval(captured)
                input = None if arg is None else {"test": self.test, "arg": arg}
                return await settled(STEPS[name](lambda: drive(name, self.test, value), input=input))
            case ["limit", message]:
                raise LimitExceeded(message)
            case ["record", id, path]:
                with pawl.Client() as client:
                    client.execution(id).record(path)
                return None
            case ["replay", path, options]:
                return replay(path, options)
        return NotImplemented

    async def attempt(self, script: Any) -> Any:
        try:
            return await self.eval(script)
        except (pawl.StepFailed, pawl.ExecutionFailed) as error:
            return {"caught": "StepFailed", "type": error.type, "message": error.message, "data": error.data}
        except (pawl.TimedOut, pawl.Canceled, pawl.BadSignal) as error:
            return {"caught": type(error).__name__}


async def call_with(target: Any, options: dict[str, Any], undo: Any, *args: Any) -> Any:
    """Calls a function, a method or a request with the options of a script."""
    key, delay = options.get("key", ""), options.get("delay", 0) / 1000
    target = target.options(key=key, on_conflict="return_existing" if key else None, delay=delay, compensation=undo)
    match options.get("mode"):
        case "compensate":
            return pawl.compensate(target, *args)
        case "detach":
            return target.start(*args).id if IS_CLIENT else await settled(target.detach(*args))
    return target.run(*args) if IS_CLIENT else await settled(target(*args))


def replay(path: str, options: dict[str, Any]) -> dict[str, Any]:
    try:
        outcome, same = pawl.replay(path, **options), True
    except ValueError as error:
        return {"error": str(error)}
    try:
        outcome.assert_same()
    except AssertionError:
        same = False
    return {"same": same, "result": outcome.result, "new": [call.name for call in outcome.new_calls]}


def drive(name: str, test: str, arg: Any) -> Any:
    """Reports the start of a step to the driver, and evaluates the response."""
    start = {"test": test, "arg": arg, "step": name, "execution": "", "ref": "", "attempt": 0, "key": ""}
    with contextlib.suppress(LookupError):
        attempt = pawl.attempt()
        start.update(
            execution=attempt.execution_id, ref=attempt.ref, attempt=attempt.number, key=attempt.idempotency_key
        )
        start["undoes"] = attempt.compensated_key
    return run_blocking(Scope(test).eval(json.loads(post_to_driver(start))))


def post_to_driver(body: dict[str, Any]) -> bytes:
    url = urlsplit(CONFIG["driver"])
    with contextlib.closing(http.client.HTTPConnection(url.netloc)) as connection:
        connection.request("POST", url.path, json.dumps(body).encode(), {"Content-Type": "application/json"})
        return connection.getresponse().read()


def declare_step(
    name: str, kind: str, was: list[str], compensation: str = "", progress: int | None = None, **options: Any
) -> None:
    def echo(test: str, arg: Any) -> Any:
        return arg

    def driven(test: str, arg: Any) -> Any:
        return drive(name, test, arg)

    def sample(test: str, arg: Any) -> Sample:
        return TypeAdapter(Sample).validate_python(drive(name, test, arg))

    options.update(was=was, compensation=STEPS.get(compensation), progress_timeout=progress)
    if kind == "inline":
        STEPS[name] = pawl.inline_step(name, **options)
    else:
        STEPS[name] = pawl.step(name=name, **options)({"echo": echo, "driven": driven, "sample": sample}[kind])


def declare_function(
    name: str,
    version: int,
    variant: int,
    dropped: list[str],
    triggers: Sequence[Any] = (),
    requests: bool = False,
    order: Any = None,
) -> None:
    def blocking(test: str, script: Any) -> Any:
        return run_blocking(Scope(test, variant, function=name).eval(script))

    async def awaiting(test: str, script: Any) -> Any:
        return await Scope(test, variant, function=name).eval(script)

    declared = [pawl.Cron(t["name"], t["cron"], input=t["input"]) if "cron" in t else pawl.Event(**t) for t in triggers]
    decorator: Callable[..., Any] = pawl.durable if FORWARD_ONLY else pawl.function
    declare = decorator(name=name, version=version, dropped=dropped, triggers=declared, message_order=order)
    FUNCTIONS[name] = declare(awaiting if ASYNC else blocking)
    if requests:
        REQUESTS[name, "ask"] = pawl.request(name, "ask", returns=Any, starts=True)
        REQUESTS[name, "notify"] = pawl.request(name, "notify", starts=True)
        REQUESTS[name, "typed"] = pawl.request(name, "typed", Sample, returns=Any)


def entity_method(variant: int) -> Callable[..., Any]:
    def blocking(self: Any, test: str, script: Any) -> Any:
        return run_blocking(Scope(test, variant, entity=self).eval(script))

    async def awaiting(self: Any, test: str, script: Any) -> Any:
        return await Scope(test, variant, entity=self).eval(script)

    return awaiting if ASYNC else blocking


def declare_entity(name: str, variant: int) -> None:
    fields = [
        ("items", list[Any], field(default_factory=list)),
        ("level", int, 7) if variant else ("label", str, "none"),
    ]
    methods = {"change": entity_method(0), "revert": entity_method(1)}
    declare = pawl.entity(name=name, rules="0.6" if FORWARD_ONLY else None)
    ENTITIES[name] = declare(make_dataclass("State", fields, namespace=methods))


@contextlib.contextmanager
def guard(name: str, attempt: pawl.Attempt) -> Iterator[None]:
    if name in attempt.context.get("deny", ""):
        raise pawl.Terminal(name, type="Denied")
    yield


def print_stall(stall: pawl.Stall) -> None:
    os.write(1, f"stall hook: {stall.execution_id} {stall.function} {stall.version}\n".encode())


for function in CONFIG["functions"]:
    declare_function(order=function.pop("messageOrder", None), **function)
for step in CONFIG["steps"]:
    declare_step(**step)
for entity in CONFIG.get("entities") or ():
    declare_entity(**entity)
if IS_CLIENT:
    print("result", json.dumps(run_blocking(Scope().eval(CONFIG["run"]))))
else:
    pawl.serve(
        concurrency=CONFIG["concurrency"],
        eager_replay=CONFIG["eager"],
        keep_time=0 if CONFIG["eager"] else 1,
        resources=["warehouse"],
        middleware=[partial(guard, "outer"), partial(guard, "inner")],
        on_stall=print_stall,
        domain=CONFIG.get("domain", ""),
        step_domain=CONFIG.get("stepDomain", ""),
    )
