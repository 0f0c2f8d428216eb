"""Workers: options, reconnects and shutdown."""

from __future__ import annotations

import asyncio
import concurrent.futures
import contextlib
import inspect
import logging
import os
import signal
import socket
import threading
import time
from collections.abc import Callable, Iterable
from dataclasses import dataclass, replace
from typing import Any, ClassVar, Self

from pawl import _gevent
from pawl._client.client import AsyncClient, Client
from pawl._duration import Duration, to_seconds
from pawl._errors import ClusterError, PermissionDenied, Unauthenticated
from pawl._origin import Origin
from pawl._replay.foreign_threads import watch_threads
from pawl._replay.guards import guard_strict_functions
from pawl._replay.invocation import Code, silence_replays
from pawl._replay.sampler import WORKER_EVENTS, Samplers
from pawl._resources import ResourceOption, Resources
from pawl._threads import Mailbox, engine, log, start_loop
from pawl._transport.channel import Channel
from pawl._transport.namespace import resolve_namespace
from pawl._transport.nodes import Backoff
from pawl._worker.attempt import TaskLogHandler
from pawl._worker.health import listen, resolve_health_address, serve_health
from pawl._worker.job import StepCode
from pawl._worker.middleware import Middleware
from pawl._worker.registration import (
    Declaration,
    Registration,
    bind_methods,
    collect,
    expand,
    resolve_build,
    split_build,
)
from pawl._worker.stall import Stall, in_background
from pawl._worker.warnings import warn_of_remote_declarations
from pawl._worker.work_stream import MAX_LEASES, Options, WorkStream
from pawl.api.v1.worker_pb2 import WorkRequest, WorkResponse

_MAX_QUEUES = 256
_MAX_NAME = 50  # characters; nodes accept 255 bytes
# After the drain timeout, steps have this long to react to `stopping`, and the last reports to be acknowledged.
_STOP_SECONDS = 1.0
_LAST_REPORTS_SECONDS = 4.0
_CLOSE_SECONDS = 2.0
# A worker with renewable credentials waits this long for new ones. A Kubernetes secret takes up to two minutes.
_CREDENTIAL_SECONDS = 300.0
_ACCEPTED_SECONDS = 12.0  # A node refuses a stream sooner, and sends no message to confirm one.
# A worker that has never been connected retries inconclusive errors for this time, which covers a proxy's restart.
_START_SECONDS = 5.0
# These errors may come from a proxy, a single address or a temporary state of a node.
_INCONCLUSIVE = ("no_streams", "tls", "tls_required", "foreign", "invalid_argument", "internal", "exhausted")
# Only these errors of a stream can stop a worker, besides a refused credential.
_FATAL = (
    "malformed", "invalid_argument", "unimplemented", "tls", "tls_required", "wrong_cluster", "no_streams",
    "no_namespace", "namespaces_unsupported",
)  # fmt: skip


@dataclass
class Program:
    """The code and the options of one run of a worker. The test kit changes it before the run starts."""

    declarations: list[Declaration]
    steps: dict[str, StepCode]
    functions: dict[str, Code]
    registration: Registration
    options: Options


class Worker:
    """Serves steps, functions and entities: the given ones, or else all that are declared when it starts.

    Use `run` in a worker process, `with` to serve in the background, or `async with` to also run async def steps on
    the caller's event loop. A worker can start again after it has stopped. It does not run in a forked child.

    Args:
        client: Provides the addresses, the credentials and the namespace. The default comes from the environment.
        concurrency: The maximum number of steps that run at once, from 1 to 1,000. A waiting function uses no slot.
        name: The display name. The default is the host name and the process id.
        domain: Serve only tasks that are routed to this domain. The worker does not change triggers, tools or step
            defaults that were registered from outside the domain.
        drain_timeout: How long running steps may take to finish during a shutdown.
        lease_time: How soon the cluster retries the tasks of this worker if it dies, from 1 second to 1 hour. It
            never lengthens a response timeout. The default is 15 seconds for task types without a response timeout.
        keep_time: How long a waiting function stays in memory. The default depends on the duration of its replay.
        eager_replay: For tests: unload and replay a function after every result.
        resources: The objects for `pawl.resource` and for steps that are methods, as a list or as a dict by type.
        middleware: Callables that take an `Attempt` and return a sync or async context manager. They wrap each
            attempt of a step, the first outermost. Their exceptions count as those of the step.
        on_stall: A def function that receives each `Stall` on a background thread. Its exceptions are logged.
        step_domain: A domain in which the worker also serves its steps, such as the host name. A step can return
            `attempt().step_domain`, so that the function can run later steps there with `options(domain=...)`.
        build: The name of the application, such as "shop", a pinned build, such as "shop/4f2a", or "" for neither.
            A name keeps the application's own steps and entities on its workers, and pins nothing. With a build, an
            execution and its steps stay on that build, which gets new executions after `pawl build promote`.
            The default is PAWL_BUILD. PAWL_BUILD=shop/4f2a also overrides the name "shop". A test sandbox ignores
            the variable.
        health_address: The HOST:PORT or :PORT at which the worker answers HTTP probes, or "" for none. `/readyz` passes
            while the worker is registered and connected. `/livez` fails only while it is blocked, and never because of
            the cluster. The default is PAWL_HEALTH_ADDR, except in a test sandbox. Serverless handlers ignore it.
        namespace: The namespace that the worker serves, as in `Client`. The default is that of `client`, or else
            PAWL_NAMESPACE. If you also pass `client`, both must select the same namespace.

    Raises:
        OSError: Starting the worker raises it if the health address is in use.
        TypeError, ValueError: An option is invalid. Starting the worker raises them for an invalid declaration.
    """

    _launch_in_sandbox: ClassVar[Callable[[Worker, Program, Channel], Service] | None] = None  # set by the test kit

    def __init__(
        self,
        *declarations: Declaration | type,
        client: Client | AsyncClient | None = None,
        concurrency: int = 64,
        name: str = "",
        domain: str = "",
        drain_timeout: Duration = 10,
        lease_time: Duration | None = None,
        keep_time: Duration | None = None,
        eager_replay: bool = False,
        resources: ResourceOption = (),
        middleware: Iterable[Middleware] = (),
        on_stall: Callable[[Stall], object] | None = None,
        step_domain: str = "",
        build: str | None = None,
        health_address: str | None = None,
        namespace: str | None = None,
    ) -> None:
        _check_namespace(namespace, client)
        _check_hooks(middleware := tuple(middleware), on_stall)
        if not isinstance(step_domain, str) or ":" in step_domain:
            raise ValueError(f"step_domain is {step_domain!r}; use a string without a colon")
        if not 1 <= concurrency <= MAX_LEASES:
            raise ValueError(f"concurrency is {concurrency}; it must be from 1 to {MAX_LEASES}")
        lease = None if lease_time is None else to_seconds(lease_time)
        if lease and not 1 <= lease <= 3600:
            raise ValueError(f"lease_time is {lease} seconds; it must be from 1 to 3600, or 0 for no short leases")
        keep = (0 if eager_replay else None) if keep_time is None else to_seconds(keep_time)
        self._declarations = declarations
        self._client = client
        self._namespace = namespace
        self._build = build
        self._health_address = health_address
        self._name = name[:_MAX_NAME]
        self._drain = to_seconds(drain_timeout)
        self._options = Options(name, domain, concurrency, lease, eager_replay, keep, Resources(resources), middleware)
        self._options.step_domain, self._options.reuse_closures = step_domain, not eager_replay
        if on_stall is not None:
            self._options.on_stall = in_background(on_stall)
        self._loop: asyncio.AbstractEventLoop | None = None
        self._service: Service | None = None
        self._samplers = Samplers(WORKER_EVENTS)

    def run(self) -> None:
        """Serves until SIGTERM or SIGINT, and then shuts down gracefully. A second signal ends the process."""
        service = self._start(None)
        previous: dict[int, Any] = {}

        def on_signal(*_: object) -> None:
            for number in previous:
                signal.signal(number, signal.SIG_DFL)
            service.request_stop()

        if threading.current_thread() is threading.main_thread():
            for number in (signal.SIGTERM, signal.SIGINT):
                previous[number] = signal.signal(number, on_signal)
        try:
            # Python runs signal handlers only on the main thread, and a signal for another thread does not wake it.
            while not concurrent.futures.wait([service.ended], timeout=0.25).done:
                pass
        finally:
            for restored, handler in previous.items():
                signal.signal(restored, handler or signal.SIG_DFL)
        service.ended.result()

    def start(self) -> None:
        """Starts serving in the background. It does not wait for the cluster. A fatal error is logged."""
        self._start(None).log_failure()

    def stop(self) -> None:
        """Shuts down gracefully. Raises the error that has ended the worker, if there is one."""
        if (service := self._stop()) is not None:
            service.ended.result()

    def __enter__(self) -> Self:
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    async def __aenter__(self) -> Self:
        self._start(asyncio.get_running_loop()).log_failure()
        return self

    async def __aexit__(self, *_: object) -> None:
        if (service := self._stop()) is not None:
            await asyncio.shield(asyncio.wrap_future(service.ended))

    def _program(self) -> Program:
        declarations = expand(self._declarations)
        steps, functions = collect(declarations)
        bind_methods(declarations, self._options.resources, required=True)
        build, application = split_build(resolve_build(self._build, self._options.domain))
        options = replace(self._options, build=build, application=application)
        registration = Registration(
            declarations, build=build, step_domain=options.step_domain, domain=options.domain, application=application
        )
        warn_of_remote_declarations(steps)
        return Program(declarations, steps, functions, registration, options)

    def _start(self, loop: asyncio.AbstractEventLoop | None) -> Service:
        if (
            self._service is not None
            and self._service.work_stream.engine is engine()
            and not self._service.ended.done()
        ):
            raise RuntimeError("the worker is already running")
        program, self._loop = self._program(), loop
        if not 0 < (count := len(program.options.queues(program.steps, program.functions))) <= _MAX_QUEUES:
            advice = "import the modules that declare them first" if count == 0 else "divide them among several workers"
            if count and program.options.step_domain:
                advice += " (each step counts twice with a step_domain)"
            raise ValueError(f"a worker serves 1 to {_MAX_QUEUES} steps and functions, but has {count}; {advice}")
        silence_replays()
        watch_threads()
        guard_strict_functions(program.functions.values())
        program.functions = self._samplers.attach(program.functions)
        if _gevent.is_patched():
            log.warning(
                "gevent has patched this process, so code that does not yield delays lease renewals and can cause "
                "duplicate attempts; run the worker in a separate process without gevent"
            )
        program.options.name = self._name or f"{socket.gethostname()[: _MAX_NAME - 10]}:{os.getpid()}"
        self._service = (Worker._launch_in_sandbox or Worker._launch)(self, program, self._new_channel())
        return self._service

    def _new_channel(self) -> Channel:
        link = (self._client or Client(namespace=self._namespace))._link
        return Channel(engine(), link.settings, link.timeout)

    def _launch(self, program: Program, channel: Channel) -> Service:
        address = self._health_address
        if Worker._launch_in_sandbox is None:
            address = resolve_health_address(address)
        listener = None if address is None or address == "" else listen(address)
        return Service(channel, program, self._loop, self._drain, listener)

    def _stop(self) -> Service | None:
        if self._service is None or self._service.work_stream.engine is not engine():
            return None
        self._service.request_stop()
        return self._service


def _check_namespace(namespace: str | None, client: Client | AsyncClient | None) -> None:
    if namespace is None:
        return
    resolve_namespace(namespace)
    if client is not None and (selected := client._link.settings.namespace) != namespace:
        raise ValueError(f"namespace is {namespace!r}, but the client selects {selected!r}; set it only on the client")


def _check_hooks(middleware: Iterable[Middleware], on_stall: Callable[[Stall], object] | None) -> None:
    undecorated = inspect.isgeneratorfunction, inspect.isasyncgenfunction, inspect.iscoroutinefunction
    for item in middleware:
        if not callable(item) or any(test(item) for test in undecorated):
            advice = "use a function with @contextmanager or @asynccontextmanager that yields once"
            raise TypeError(f"the middleware {Origin(item)} does not return a context manager; {advice}")
        try:
            inspect.signature(item).bind(None)
        except TypeError:
            raise TypeError(f"the middleware {Origin(item)} must take one argument, the pawl.Attempt") from None
    if on_stall is not None and (not callable(on_stall) or inspect.iscoroutinefunction(on_stall)):
        raise TypeError(f"on_stall is {Origin(on_stall)}; use a def function that takes a pawl.Stall")


class Service:
    """One run of a worker, on the I/O thread."""

    def __init__(
        self,
        channel: Channel,
        program: Program,
        loop: asyncio.AbstractEventLoop | None,
        drain: float,
        health_listener: socket.socket | None = None,
    ) -> None:
        self.program = program
        self.shared_loop = None if loop is None else Mailbox(loop)  # the application's loop, if steps run on it
        self._own_loop: Mailbox | None = None
        self._loop_lock = threading.Lock()
        self._serves_inline_steps = any(step.inline for step in program.steps.values())
        self._connect(channel)
        self._drain = drain
        self._health_listener = health_listener
        self._serving: asyncio.Task[None]
        self._stopping = asyncio.Event()
        self._refused_since = self._inconclusive_since = 0.0
        self._start_error: ClusterError | None = None  # the last inconclusive error
        self._was_connected = False  # Unlike WorkStream.connected, it outlasts a restart.
        self.ended = channel.engine.submit(self._run())

    def request_stop(self) -> None:
        self._channel.engine.post(self._stopping.set)

    def kill(self) -> None:
        self.work_stream.kill()
        self._stopping.set()

    def restart(self) -> None:
        """Abandons all tasks as a crash does, and serves again under a new name. Old steps can send nothing more."""
        self.work_stream.kill()
        self._serving.cancel()
        channel = self._channel.successor()
        if not self._stopping.is_set():
            self._connect(channel)
            self._serving = asyncio.ensure_future(self._serve())

    def _connect(self, channel: Channel) -> None:
        self._channel, channel.on_new_cluster, program = channel, self.restart, self.program
        self.work_stream = WorkStream(channel, program.options, program.steps, program.functions, self._step_loop)
        self.work_stream.restart_worker = self.restart

    def log_failure(self) -> None:
        def report(ended: concurrent.futures.Future[None]) -> None:
            if (error := ended.exception()) is not None:
                log.error("the worker has stopped: %s", error)

        self.ended.add_done_callback(report)

    async def leave_shared_loop(self) -> None:
        """Runs the queued and later steps on the worker's own loop. The application's loop must be blocked."""
        shared, self.shared_loop = self.shared_loop, None
        if shared is not None:
            shared.move_to(self._step_loop())
            self.work_stream.handover.watched_loop = None

    def _step_loop(self) -> Mailbox:
        if (mailbox := self.shared_loop) is None and self._serves_inline_steps:
            mailbox = self._channel.engine.step_loop()
        if mailbox is None:
            with self._loop_lock:
                mailbox = self._own_loop = self._own_loop or Mailbox(start_loop("pawl-steps"))
        self._channel.engine.last_step_loop = mailbox
        return mailbox

    async def _run(self) -> None:
        self._serving, stopping = asyncio.ensure_future(self._serve()), asyncio.ensure_future(self._stopping.wait())
        health: asyncio.Server | None = None
        try:
            if self._health_listener is not None:
                checks = {  # restart replaces the work stream.
                    "/livez": lambda: self.work_stream.liveness_problem(),
                    "/readyz": lambda: self.work_stream.readiness_problem(),
                }
                health = await serve_health(self._health_listener, checks)
            while not stopping.done() and not self._serving.done():  # restart replaces the task.
                await asyncio.wait([self._serving, stopping], return_when=asyncio.FIRST_COMPLETED)
            if self._serving.done() and not self._serving.cancelled():
                self._serving.result()
            if self._start_error is not None and not self._was_connected:
                self._start_error.definite = True
                raise self._start_error
            await self._shut_down()
        finally:
            if health is not None:
                health.close()
            self._serving.cancel()
            stopping.cancel()
            self.work_stream.kill()
            self.work_stream.step_log.flush()
            self._channel.close()
            if (mailbox := self._own_loop) is not None:
                if self._channel.engine.last_step_loop is mailbox:
                    self._channel.engine.last_step_loop = None
                mailbox.post(mailbox.loop.call_later, _STOP_SECONDS, mailbox.loop.stop)

    async def _shut_down(self) -> None:
        work_stream = self.work_stream
        work_stream.leave()
        if (closing := work_stream.withdraw_credit()) is not None:
            work_stream.engine.loop.call_later(_CLOSE_SECONDS, closing.cancel)
        if not await self._drained(self._drain):
            for job in work_stream.jobs:
                job.stop(lost=False)
            if not await self._drained(_STOP_SECONDS):
                log.warning("the drain timeout has passed; returning %d tasks to their queues", len(work_stream.jobs))
                work_stream.abandon()
                if not await self._drained(_LAST_REPORTS_SECONDS):
                    log.warning("stopped with %d unacknowledged reports", len(work_stream.pending))
        if (stream := work_stream.stream or closing) is not None:  # The node returns the tasks that it has not sent.
            stream.close_request()
            await asyncio.wait([stream.ended], timeout=_CLOSE_SECONDS)
            if work_stream.pending:  # Tasks have arrived since, and the next stream returns them.
                await self._drained(_CLOSE_SECONDS)

    async def _drained(self, seconds: float) -> bool:
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(seconds):
                while self.work_stream.jobs or self.work_stream.pending:
                    self.work_stream.drained.clear()
                    await self.work_stream.drained.wait()
        return not self.work_stream.jobs and not self.work_stream.pending

    async def _serve(self) -> None:
        """Registers the program, and opens one stream after another. It ends only with an error."""
        backoff, healthy, registered = Backoff(0.02, 2), time.monotonic(), False
        while True:
            began, registering = time.monotonic(), True
            try:
                if registered:  # A cluster that was restored from a backup may lack the build or the application.
                    await self.program.registration.send_name(self._channel)
                else:
                    await self.program.registration.send(self._channel)
                    registered = True
                    names = ", ".join(sorted([*self.work_stream.functions, *self.work_stream.steps]))
                    hosts = ", ".join(host for host, _ in self._channel.settings.addresses)
                    log.info("serving %s for %s in namespace %s", names, hosts, self._channel.namespace or "default")
                registering = False
                await self._serve_stream()
            except ClusterError as error:
                if time.monotonic() - began > _ACCEPTED_SECONDS:
                    self._refused_since = self._inconclusive_since = 0
                if not await self._tolerates(error, registering):
                    error.definite = True
                    raise
                self._channel.complain(
                    healthy if time.monotonic() - began < _CLOSE_SECONDS else time.monotonic(), error
                )
            if time.monotonic() - began > _CLOSE_SECONDS:
                backoff.reset()
                healthy = time.monotonic()
            await asyncio.sleep(backoff.next())

    async def _serve_stream(self) -> None:
        work_stream = self.work_stream

        def receive(response: WorkResponse) -> None:
            self._was_connected = True
            work_stream.receive(response)
            if response.HasField("go_elsewhere"):  # The node answers the reports that it has, and ends the stream.
                work_stream.stream = None
                stream.close_request()
                work_stream.engine.loop.call_later(_CLOSE_SECONDS, stream.cancel)

        node, stream = await self._channel.open(WorkRequest.DESCRIPTOR, receive, duplex=True)
        try:
            if not work_stream.killed:
                work_stream.attach(stream)
            error = await asyncio.shield(stream.ended)
        finally:
            work_stream.stream = None
            stream.cancel()
        if error is not None:
            raise self._channel.note(node, error)

    async def _tolerates(self, error: ClusterError, registering: bool) -> bool:
        """Reports whether the worker should try again after the error."""
        inconclusive = error._from_proxy or error.code in _INCONCLUSIVE
        if not isinstance(error, Unauthenticated | PermissionDenied):
            if error.temporary if registering else error.code not in _FATAL:
                return True
            self._refused_since = 0
        elif self._channel.settings.renewable or (inconclusive and self._was_connected):
            await self._channel.reload_credentials(force=True)
            self._refused_since = self._refused_since or time.monotonic()
            return time.monotonic() - self._refused_since < _CREDENTIAL_SECONDS
        self._start_error, self._inconclusive_since = error, self._inconclusive_since or time.monotonic()
        return inconclusive and (self._was_connected or time.monotonic() - self._inconclusive_since < _START_SECONDS)


def serve(*declarations: Declaration | type, **options: Any) -> None:
    """Serves all declared steps and functions, or the given ones, until SIGTERM or SIGINT.

    It connects to PAWL_ADDR and PAWL_NAMESPACE, and takes the options of `Worker`. If the program has not configured
    logging, it logs to standard error at level INFO.

    Raises:
        TypeError, ValueError: An option or a declaration is invalid.
        ClusterError: The cluster has rejected the worker's credentials or declarations, or has been replaced.
        NoNamespace: The namespace does not exist.
    """
    root = logging.getLogger()
    if all(isinstance(handler, TaskLogHandler) for handler in root.handlers):
        console = logging.StreamHandler()
        console.setFormatter(logging.Formatter("%(asctime)s %(levelname)s %(name)s: %(message)s"))
        root.addHandler(console)
        root.setLevel(logging.INFO)
    Worker(*declarations, **options).run()
