"""Methods, resources, middleware, typed signals and error reports, and the test kit inside an application."""

import asyncio
import contextvars
import json
import queue
import threading
from contextlib import asynccontextmanager, contextmanager, suppress
from dataclasses import dataclass

import pytest
from support import DEADLINE, eventually

import pawl
from pawl._error_report import error_output
from pawl.testing import Sandbox, SandboxError, StepEnvironment


@dataclass
class Billing:
    currency: str

    @pawl.Step
    def bill(self, cents: int) -> str:
        return f"{cents} {self.currency}"

    @pawl.Step
    async def quote(self, cents: int) -> str:
        return f"about {cents} {self.currency}"


@pawl.Function
async def invoice(cents: int) -> list[str]:
    return [await Billing.bill.call_async(cents), await Billing.quote(cents)]


def test_methods_run_on_the_resource_of_the_worker(client):
    class Free(Billing):
        def bill(self, cents: int) -> str:
            return "free"

    assert Billing("USD").bill(1) == "1 USD"
    for billing, expected in (Billing("EUR"), "5 EUR"), (Free("EUR"), "free"):
        with pawl.Worker(invoice, Billing.bill, Billing.quote, client=client, resources=[billing]):
            assert client.run(invoice, 5) == [expected, "about 5 EUR"]
    with pytest.raises(ValueError, match=r"test_application.py:\d+\): .* pass resources=\{Billing: instance}"):
        pawl.Worker(Billing.bill, client=client).start()
    with pytest.raises(TypeError, match="not on this instance"):
        client.start(Billing("JPY").bill, 1)
    with pytest.raises(TypeError, match="resource for its base class"):
        client.start(Overseas.bill, 1)


class Overseas(Billing):
    pass


undone_in_yen = pawl.Step(lambda cents: None, "undone_in_yen", compensation=Billing("JPY").bill)


@pytest.mark.parametrize(
    ("name", "body", "message", "error"),
    [
        ("other_instance", lambda: Billing("JPY").bill(1), "not the worker's resource", type(None)),
        ("other_compensation", lambda: undone_in_yen(1), "not the worker's resource", type(None)),
        ("other_subclass", lambda: Overseas.bill(1), "resource for its base class", type(None)),
        ("uses_resource", lambda: pawl.resource(Billing), "only in a step", LookupError),
        ("sets_context", lambda: pawl.use_context(a="b").__enter__(), "cannot change its request", RuntimeError),
    ],
)
def test_misuse_in_a_function_reaches_the_stall_hook(client, name, body, message, error):
    function, stalls = pawl.Function(body, name), queue.Queue()
    with pawl.Worker(function, Billing.bill, client=client, resources=[Billing("EUR")], on_stall=stalls.put):
        run = client.start(function)
        stall = stalls.get(timeout=DEADLINE)
        run.terminate()
    assert (stall.execution_id, stall.function, stall.version, type(stall.error)) == (run.id, name, 1, error)
    assert message in stall.message


@pytest.mark.parametrize("asynchronous", [False, True])
def test_sync_and_async_middleware_wrap_any_step(client, asynchronous):
    events, session, local = [], contextvars.ContextVar("session"), threading.local()

    @contextmanager
    def outer(attempt):
        events.append("outer")
        local.step = attempt.step
        with suppress(IndexError):
            yield
        events.append("end")

    @asynccontextmanager
    async def inner(attempt):
        events.append("inner")
        token = session.set(pawl.resource(str))
        try:
            yield
        except ZeroDivisionError as error:
            raise pawl.Terminal("translated") from error
        session.reset(token)

    def body(n: int) -> list[str]:
        return [[session.get(), local.step]][2 // n]

    async def async_body(n: int) -> list[str]:
        return body(n)

    step = pawl.Step(async_body if asynchronous else body, f"wrapped_{asynchronous}")
    with pawl.Worker(step, client=client, middleware=[outer, inner], resources=["db"]):
        assert client.run(step, 3) == ["db", step.name]
        assert events == ["outer", "inner", "end"]
        with pytest.raises(pawl.ExecutionFailed, match="translated"):
            client.run(step, 0)
        run = client.start(step, 1)
        assert "middleware suppressed" in eventually(lambda: run.tasks()[0].reason)
        run.terminate()
    with pytest.raises(TypeError, match=r"test_application.py:\d+.*@contextmanager"):
        pawl.Worker(middleware=[outer.__wrapped__])


def test_a_typed_signal_is_validated_by_its_sender(client):
    chosen = pawl.Signal("chosen", Billing)
    function = pawl.Function(lambda: chosen.wait().currency, "typed_signal")
    with pawl.Worker(function, client=client):
        run = client.start(function)
        with pytest.raises(pawl.PayloadError, match="currency"):
            run.signal(chosen, {"curency": "EUR"})
        run.signal(chosen, Billing("EUR"))
        assert run.result(DEADLINE) == "EUR"


def test_a_failure_reports_its_type_cause_and_frames(client):
    @pawl.Step
    def label() -> None:
        try:
            json.loads("zip")
        except ValueError as error:
            raise pawl.Terminal("no\naddress", type="BadAddress") from error

    function = pawl.Function(lambda: label(), "labeling")
    with pawl.Worker(function, label, client=client):
        run = client.start(function)
        with pytest.raises(pawl.ExecutionFailed, match="label failed: BadAddress: no\naddress"):
            run.result(DEADLINE)
    error = next(task for task in run.tasks() if task.ref == "label").output["error"]
    assert (error["stack"].count("File "), error["cause"]["type"]) == (1, "JSONDecodeError")
    assert 'json.loads("zip")' in error["cause"]["stack"]


def test_reasons_keep_line_breaks_so_that_the_server_can_mask_secrets(client):
    secret = "ab\r\n  cd\nef"

    def leak() -> None:
        raise ValueError(secret)

    for target in pawl.Step(leak, "leaking_step"), pawl.Function(leak, "leaking_function"):
        with pawl.Worker(target, client=client):
            run = client.start(target)
            reason = eventually(lambda run=run: "".join(task.reason for task in run.tasks()))
            run.terminate()
        assert secret in reason


def test_a_method_without_self_reports_the_fix(client):
    class Region:
        @pawl.Step
        def locate(this) -> str:
            return str(this)

    with pytest.raises(TypeError, match=r"missing .*test_application.py:\d+.*name its first parameter self"):
        client.start(Region.locate)
    with pawl.Worker(Region.locate, client=client):  # A class may also be a namespace for plain steps.
        assert client.run(Region.locate, "eu") == "eu"


def test_a_deep_library_stack_keeps_the_frames_of_the_application():
    nested = object()
    for _ in range(300):
        nested = [nested]
    with pytest.raises(TypeError) as raised:
        list(json.JSONEncoder().iterencode(nested))
    stack = json.loads(error_output(raised.value, stack=True))["error"]["stack"]
    assert "iterencode(nested)" in stack
    assert 4096 < len(stack) <= 8192


@pawl.Step
async def loop_id() -> int:
    return id(asyncio.get_running_loop())


@pawl.Step
def write() -> str:
    return f"real attempt {pawl.attempt().number}"


@pawl.Function
async def handle() -> list:
    return [await write(), await loop_id()]


def test_the_sandbox_uses_the_loop_and_the_worker_of_the_application():
    async def application(sandbox):
        loop = id(asyncio.get_running_loop())
        assert await handle.run_async() == ["real attempt 1", loop]
        async with pawl.Worker(handle, write, loop_id, Billing.bill, resources=[Billing("EUR")]):
            with pytest.raises(SandboxError, match="await advance_async"):
                sandbox.advance()
            mock = sandbox.mock(write, "mocked")
            sandbox.crash_after(write)
            assert [await handle.run_async() for _ in range(4)] == [["mocked", loop]] * 4
            assert len(mock.calls) == 5
            assert await invoice.run_async(1) == ["1 EUR", "about 1 USD"]
        assert await invoice.run_async(1) == ["1 USD", "about 1 USD"]
        await sandbox.advance_async(60)
        assert handle.run()[1] != loop  # A blocking wait moves the steps of the sandbox's worker to their own loop.

    with Sandbox(handle, write, loop_id, invoice, Billing.bill, Billing.quote, resources=[Billing("USD")]) as sandbox:
        assert write() == "real attempt 1"
        asyncio.run(application(sandbox))
        assert handle.run()[0] == "mocked"


def test_a_step_environment_supports_direct_calls():
    @pawl.Step
    async def resume() -> str:
        pawl.checkpoint(pawl.last_checkpoint(int) + 1)
        await pawl.aio.emit(pawl.context()["tenant"])
        await pawl.aio.flush()
        return Billing.bill(pawl.attempt().number)

    with StepEnvironment(resources=[Billing("EUR")], context={"tenant": "a"}, checkpoint=7, number=3) as environment:
        assert asyncio.run(resume()) == "3 EUR"
    assert (environment.checkpoints, environment.chunks) == ([8], ["a"])
    with pytest.raises(LookupError, match="StepEnvironment"):
        write()


def test_a_blocked_token_function_does_not_block_requests(cluster, monkeypatch):
    monkeypatch.setattr("pawl._transport.settings._RELOAD_SECONDS", 0)
    release, threads = threading.Event(), []

    def token() -> str:
        threads.append(threading.current_thread().name)
        if threads[-1] == "pawl-pool":
            release.wait()
        return "pawl_token"

    try:
        with pawl.Client(cluster.address, token=token) as client, pawl.Worker(write, client=client):
            assert client.start(write).result(DEADLINE) == "real attempt 1"
        assert threads == ["MainThread", "pawl-pool"]
    finally:
        release.set()
