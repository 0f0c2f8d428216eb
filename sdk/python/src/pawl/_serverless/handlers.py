"""The handlers for AWS Lambda and ASGI."""

import asyncio
import base64
import json
import os
from collections.abc import Awaitable, Callable, Mapping
from typing import Any

from pawl._duration import Duration, to_seconds
from pawl._errors import PawlError
from pawl._replay.sampler import WORKER_EVENTS, Samplers
from pawl._serverless.invocation import CONNECT_SECONDS, UNREACHABLE, Invocation, check_process
from pawl._serverless.request import MAX_BODY_BYTES, WakeError, verify
from pawl._threads import engine, log
from pawl._worker.registration import Declaration, resolve_build, split_build
from pawl._worker.worker import Worker

# The invocation decides when to interrupt steps, so the worker's own timeout must never pass.
_DRAIN_SECONDS = 365 * 86400


def lambda_handler(
    *declarations: Declaration | type, step_budget: Duration | None = None, secret: str | None = None, **options: Any
) -> Callable[[Mapping[str, Any], Any], dict[str, Any]]:
    """Returns an AWS Lambda handler for a function URL, which runs a worker whenever the cluster wakes it.

    Set PAWL_BUILD, and connect the URL with `pawl build wake`. A step that outlasts the invocation is stopped, and its
    attempt fails unless it has saved a new checkpoint. If the step does not stop, the handler ends the process.

    Args:
        *declarations: The steps, functions and entity classes. The default is all that are declared.
        step_budget: The time that the longest step needs. The default is about half of the function's timeout.
        secret: The secret of the webhook integration. The default is PAWL_WAKE_SECRET.
        **options: The options of `Worker`, except for name and drain_timeout.

    Raises:
        TypeError, ValueError: An option is invalid.
    """
    endpoint = _WakeEndpoint(declarations, step_budget, secret, options)

    def handle(event: Mapping[str, Any], context: Any) -> dict[str, Any]:
        method = (event.get("requestContext") or {}).get("http", {}).get("method") or event.get("httpMethod")
        if method == "HEAD":  # `pawl integration check` sends an unsigned HEAD request.
            return {"statusCode": 200, "body": ""}
        headers = {name.lower(): value for name, value in (event.get("headers") or {}).items()}
        text = event.get("body") or ""
        body = base64.b64decode(text) if event.get("isBase64Encoded") else text.encode()
        duration = context.get_remaining_time_in_millis() / 1000
        # All invocations share one event loop, because async clients bind their connections to it.
        responding = endpoint.respond(headers, body, duration, engine().step_loop().loop, lambda: False)
        status, response = engine().submit(responding).result()
        return {"statusCode": status, "headers": {"content-type": "application/json"}, "body": response}

    return handle


def asgi_handler(
    *declarations: Declaration | type,
    max_duration: Duration,
    step_budget: Duration | None = None,
    secret: str | None = None,
    **options: Any,
) -> Callable[[Any, Any, Any], Awaitable[None]]:
    """Returns an ASGI application that behaves like `lambda_handler`. Async steps run on the server's event loop.

    Args:
        *declarations: The steps, functions and entity classes. The default is all that are declared.
        max_duration: The platform's request timeout, minus the time of a cold start.
        step_budget: The time that the longest step needs. The default is about half of max_duration.
        secret: The secret of the webhook integration. The default is PAWL_WAKE_SECRET.
        **options: The options of `Worker`, except for name and drain_timeout.

    Raises:
        TypeError, ValueError: An option is invalid.
    """
    return _AsgiApplication(_WakeEndpoint(declarations, step_budget, secret, options), to_seconds(max_duration))


class _WakeEndpoint:
    """The part of a handler that does not depend on the platform."""

    def __init__(
        self,
        declarations: tuple[Declaration | type, ...],
        step_budget: Duration | None,
        secret: str | None,
        options: dict[str, Any],
    ) -> None:
        self._declarations, self._secret, self._options = declarations, secret, options
        self._step_budget = None if step_budget is None else to_seconds(step_budget)
        if self._step_budget is not None and self._step_budget <= 0:
            raise ValueError(f"step_budget is {step_budget!r}; it must be positive")
        self._samplers = Samplers(WORKER_EVENTS)
        self._new_worker("")  # validates the options

    async def respond(
        self,
        headers: Mapping[str, str],
        body: bytes,
        duration: float,
        step_loop: asyncio.AbstractEventLoop,
        disconnected: Callable[[], bool],
    ) -> tuple[int, str]:
        """Runs on the I/O thread, and returns the status and the body of the response."""
        status, result = 200, dict[str, Any](type="pawl.wake.result")
        try:
            request = verify(self._secret or os.environ.get("PAWL_WAKE_SECRET", ""), headers, body)
            result["build"] = resolve_build(self._options.get("build"))
            if application := split_build(result["build"])[1]:
                advice = f"set PAWL_BUILD={application}/ID"
                raise ValueError(f"a serverless handler needs a build with an id, but has {application!r}; {advice}")
            if not request.build or request.build != result["build"]:
                raise WakeError(409, "the request is for another build")
            check_process()
            invocation, worker = Invocation(duration, self._step_budget), self._new_worker(request.id)
            if request.probe:
                namespace = await _register(worker, min(CONNECT_SECONDS, duration / 2))
            else:
                service = worker._start(step_loop)
                result["progress"] = await invocation.run(service, disconnected)
                namespace = service.work_stream.channel.namespace
            if namespace:
                result["namespace"] = namespace
        except (WakeError, PawlError, TypeError, ValueError) as error:
            status, result["error"] = error.status if isinstance(error, WakeError) else 500, str(error)
            if "build" in result:  # Unauthenticated requests must not fill the log.
                log.error("the wake request failed: %s", error)
        return status, json.dumps(result)

    def _new_worker(self, name: str) -> Worker:
        worker = Worker(*self._declarations, name=name, drain_timeout=_DRAIN_SECONDS, **self._options)
        worker._health_address = ""  # Concurrent invocations cannot share a port.
        worker._samplers = self._samplers  # The invocations share one budget, and do not repeat a warning.
        return worker


async def _register(worker: Worker, timeout: float) -> str:
    """Returns the namespace of the registration, or "" if the cluster has only the default one."""
    channel = worker._new_channel()
    try:
        await asyncio.wait_for(worker._program().registration.send(channel), timeout)
        return channel.namespace
    except TimeoutError:
        raise WakeError(503, UNREACHABLE) from None
    finally:
        channel.close()


class _AsgiApplication:
    """This is a class, because Starlette's add_route treats a function as a request handler."""

    def __init__(self, endpoint: _WakeEndpoint, duration: float) -> None:
        self._endpoint, self._duration = endpoint, duration

    async def __call__(self, scope: Any, receive: Any, send: Any) -> None:
        if scope["type"] == "lifespan":
            for _ in ("startup", "shutdown"):
                await send({"type": (await receive())["type"] + ".complete"})
        if scope["type"] != "http":
            return
        if scope["method"] == "HEAD":  # `pawl integration check` sends an unsigned HEAD request.
            await send({"type": "http.response.start", "status": 200, "headers": []})
            await send({"type": "http.response.body", "body": b""})
            return
        body, more = b"", True
        while more and len(body) <= MAX_BODY_BYTES:
            message = await receive()
            body, more = body + message.get("body", b""), message.get("more_body", False)
        headers = {name.decode("latin-1").lower(): value.decode("latin-1") for name, value in scope["headers"]}
        disconnect = asyncio.ensure_future(receive())
        responding = self._endpoint.respond(headers, body, self._duration, asyncio.get_running_loop(), disconnect.done)
        try:  # If the server cancels this task, the worker must still drain.
            status, response = await asyncio.shield(asyncio.wrap_future(engine().submit(responding)))
        finally:
            disconnect.cancel()
        content_type = b"content-type", b"application/json"
        await send({"type": "http.response.start", "status": status, "headers": [content_type]})
        await send({"type": "http.response.body", "body": response.encode()})
