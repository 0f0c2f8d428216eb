"""The Python worker and caller of the tracing tests; see ../../doc.go. The prefix asyncio selects async def code."""

import asyncio
import sys
import time

from opentelemetry import trace
from opentelemetry.exporter.otlp.proto.http.trace_exporter import OTLPSpanExporter
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import BatchSpanProcessor

import pawl
import pawl.aio

prefix, command, *names = sys.argv[1:]
provider = TracerProvider()
provider.add_span_processor(BatchSpanProcessor(OTLPSpanExporter()))
trace.set_tracer_provider(provider)
tracer = trace.get_tracer("test")


def body(point: int) -> None:
    tracer.start_span("user body", attributes={"test.owner": pawl.execution_id(), "test.point": point}).end()


def step(failures: int) -> dict:
    tracer.start_span("user step", attributes={"test.owner": pawl.attempt().task_id}).end()
    if pawl.attempt().number <= failures:
        raise pawl.Failure("private reason")
    return {}


def declare() -> None:
    @pawl.step(name=f"{prefix}_work")
    def work() -> dict:
        time.sleep(0.02)  # Other tasks start meanwhile.
        return step(0)

    @pawl.step(name=f"{prefix}_flaky")
    def flaky() -> dict:
        return step(1)

    @pawl.function(name=f"{prefix}_child")
    def child() -> dict:
        body(0)
        work()
        body(1)
        return {}

    def branch() -> None:
        body(3)
        work()

    @pawl.function(name=f"{prefix}_flow")
    def flow() -> dict:
        body(0)
        flaky()
        body(1)
        pawl.wait_for("go")
        body(2)
        pawl.spawn(branch).result()
        body(4)
        pawl.sleep(0.05)
        body(5)
        child()
        body(6)
        return {}


def declare_async() -> None:
    @pawl.step(name=f"{prefix}_work")
    async def work() -> dict:
        await asyncio.sleep(0.02)
        return step(0)

    @pawl.step(name=f"{prefix}_flaky")
    async def flaky() -> dict:
        return step(1)

    @pawl.function(name=f"{prefix}_child")
    async def child() -> dict:
        body(0)
        await work()
        body(1)
        return {}

    async def branch() -> None:
        body(3)
        await work()

    @pawl.function(name=f"{prefix}_flow")
    async def flow() -> dict:
        body(0)
        await flaky()
        body(1)
        await pawl.aio.wait_for("go")
        body(2)
        await asyncio.create_task(branch())
        body(4)
        await pawl.aio.sleep(0.05)
        body(5)
        await child()
        body(6)
        return {}


def call(one: str, two: str) -> None:
    with pawl.Client() as client:
        with tracer.start_as_current_span("user start"):
            first = client.start(one)
        with tracer.start_as_current_span("user signal"):
            first.signal("go")
        with tracer.start_as_current_span("user run"):
            client.run(two)
        first.result()


async def call_async(one: str, two: str) -> None:
    async with pawl.AsyncClient() as client:
        with tracer.start_as_current_span("user start"):
            first = await client.start(one)
        with tracer.start_as_current_span("user signal"):
            await first.signal("go")
        with tracer.start_as_current_span("user run"):
            await client.run(two)
        await first.result()


if command != "call":
    (declare_async if prefix == "asyncio" else declare)()
    pawl.Worker(eager_replay=command == "replay").run()
elif prefix == "asyncio":
    asyncio.run(call_async(*names))
else:
    call(*names)
provider.shutdown()
