"""The test kit: real nodes with skipped time, mocked steps and injected crashes.

With pytest, use the fixture `pawl_sandbox`. A marker such as `@pytest.mark.pawl(checkout, charge, nodes=3)` passes
declarations and options to its `Sandbox`. Without pytest, use `with pawl.testing.Sandbox()`.

An async test shares its event loop with the steps, so use `run_async` and `advance_async` there.
"""

from __future__ import annotations

import asyncio
import http.client
import inspect
import json
import os
import shutil
import subprocess
import threading
from collections.abc import Callable, Mapping, Sequence
from contextlib import closing, suppress
from dataclasses import replace
from datetime import datetime
from importlib import metadata
from typing import Any, ParamSpec, Self, TypeVar, overload
from urllib.parse import urlencode, urlsplit

from pawl._client.client import AsyncClient, Client, default_async_client, default_client, reset_default_clients
from pawl._client.execution import AsyncExecution, Execution
from pawl._client.records import WaitReason
from pawl._duration import Duration, to_millis, to_seconds
from pawl._endpoints import Endpoint
from pawl._errors import ClusterError, Conflict, NotFound
from pawl._explore import Injector, Outcome, SandboxError, keyed_executions, script_of, search
from pawl._mocks import Mock, unused_mock_problem
from pawl._payload import Signature, to_json
from pawl._repeats import RepeatWatcher
from pawl._replay.invocation import Code
from pawl._replay.records import CHILD, PROTOCOL
from pawl._replay.sampler import TEST_EVENTS, Samplers
from pawl._resources import ResourceOption
from pawl._set_order import SetOrder
from pawl._step_environment import StepEnvironment
from pawl._targets import Function, Step, Target, declared, is_remote
from pawl._threads import Mailbox, run_in_thread, run_to_end
from pawl._transport.channel import Channel
from pawl._waiting_calls import stalled_calls
from pawl._worker.attempt import Attempt, current_attempt
from pawl._worker.job import STEP_TASK, StepCode
from pawl._worker.middleware import Middleware
from pawl._worker.registration import Declaration, Registration, bind_methods, collect, expand
from pawl._worker.stall import Stall
from pawl._worker.worker import Program, Service, Worker
from pawl.api.v1.build_pb2 import DeleteBuildRequest, PromoteBuildRequest
from pawl.api.v1.function_pb2 import RegisterFunctionRequest

__all__ = ["Mock", "Outcome", "Sandbox", "SandboxError", "StepEnvironment"]

_P = ParamSpec("_P")
_T = TypeVar("_T")

_MAX_REASON = 1000  # characters of the reason for a termination
_START_SECONDS = 60
_STOP_SECONDS = 10
_MAX_SKIP_SECONDS = 600
_STALLED = "the execution has stalled"  # the start of the server's error for a skip


def _any_arguments(**arguments: Any) -> Any:
    """Describes the parameters of a step or task type that this process does not declare."""


def _require_synchronous(callback: str, result: object) -> object:
    """Returns the result of a callback. It rejects a coroutine, whose assertions would never run."""
    if inspect.iscoroutine(result):
        result.close()
        raise TypeError(f"{callback} returned a coroutine; declare it with def instead of async def")
    return result


def _packaged_binary() -> str | None:
    """Returns the binary of the server wheel, which is not on the PATH unless its environment is activated."""
    with suppress(metadata.PackageNotFoundError):
        for file in metadata.files("pawl-server") or ():
            if file.name in ("pawl", "pawl.exe") and os.path.isfile(file.locate()):
                return os.path.normpath(file.locate())
    return None


class _ServerProcess:
    """Runs the server binary with the given arguments, for the test kit and for the SDK's own tests."""

    def __init__(self, *args: str, env: dict[str, str] | None = None) -> None:
        binary = os.environ.get("PAWL_BINARY") or _packaged_binary() or shutil.which("pawl")
        if not binary:
            raise SandboxError(
                "the test kit needs the pawl binary; "
                "install the pawl_server wheel file of a release, add pawl to the PATH, or set PAWL_BINARY"
            )
        self._command = [binary, *args]
        self.process = subprocess.Popen(self._command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=env)

    def ready(self) -> Any:
        """Waits until the server prints its addresses as one line of JSON, and returns them."""
        watchdog = threading.Timer(_START_SECONDS, self.process.kill)
        watchdog.start()
        line = self.process.stdout.readline() if self.process.stdout else b""
        watchdog.cancel()
        if not line.startswith(b"{"):
            self.close()
            raise SandboxError(f"{' '.join(self._command)} did not start; see its standard error")
        return json.loads(line)

    def close(self) -> None:
        """Stops the server, and kills it if it does not exit in time."""
        self.process.terminate()  # Closing its input is not enough, because a forked child may hold the pipe open.
        try:
            self.process.communicate(timeout=_STOP_SECONDS)
        except subprocess.TimeoutExpired:
            self.process.kill()
            self.process.communicate()


class _TestWorker(Worker):
    """The sandbox's own worker, which serves the declarations and mocks that the application's workers do not."""

    program: Program

    def _program(self) -> Program:
        return self.program


class Sandbox:
    """A temporary cluster with a worker for the given steps and functions, or else for all that are declared.

    While it is open, it is the cluster of `function.start` and of new clients. The worker starts with the first
    execution. It replays after every result, and a stalled or non-deterministic function fails the test.
    So does a call of a forward-only function that would wait for a fix, unless the test uses `wait_stalled`.
    A read of the system clock in a classic function only logs a warning, which pytest also shows in its summary.
    The server binary is PAWL_BINARY, or else that of the server wheel, or else `pawl` on the PATH.

    Mocks, crashes and replay checks also apply to each `pawl.Worker` that this process starts in the sandbox. Such a
    worker replaces the sandbox's worker for its declarations, and keeps its resources, middleware and event loop.
    A direct call of a step works as in a `StepEnvironment`.

    Args:
        *declarations: The steps, functions and entity classes of the sandbox's worker.
        nodes: 1, 3 or 5.
        replay: Whether to replay after every result. The cost grows with the square of the number of calls.
        timeout: The real time in which an execution must end or a skip must finish.
        resources: The resources of the sandbox's worker and of direct calls, as in `pawl.Worker`.
        middleware: The middleware of the sandbox's worker.
        triggers: Whether to register the triggers of functions.
        share_loop: Whether async def steps run on the event loop of a test that awaits a start, a result or
            `advance_async`. If it is false, or once such a test blocks in a wait, the steps get their own loop.
        step_domain: The step domain of the sandbox's worker and of direct calls.

    Raises:
        SandboxError: The server does not start, or a function has stalled.
    """

    address: str
    client: Client

    def __init__(
        self,
        *declarations: Declaration | type,
        nodes: int = 1,
        replay: bool = True,
        timeout: Duration = 30,
        resources: ResourceOption = (),
        middleware: Sequence[Middleware] = (),
        triggers: bool = False,
        share_loop: bool = True,
        step_domain: str = "",
    ) -> None:
        self._triggers, self._share_loop = triggers, share_loop
        self._direct_calls = StepEnvironment(resources=resources, step_domain=step_domain)
        self._declarations, self._nodes, self._replay = declarations, nodes, replay
        self._timeout = min(to_seconds(timeout), _MAX_SKIP_SECONDS)
        self._lock = threading.RLock()
        self._mocks: dict[str, StepCode] = {}
        self._child_mocks: dict[str, Mock] = {}
        self._mocked_functions: dict[str, Code] = {}  # by queue
        self._undeclared_mocks: dict[str, list[Mock]] = {}  # of steps that only a string or a remote target names
        self._crashes: list[str] = []  # the steps after which the worker must still crash
        self._stalls: list[str] = []  # not reported yet
        self._seen_stalls: dict[str, set[str]] = {}  # the reasons of each execution
        self._further_stalls: dict[str, tuple[str, str]] = {}  # the execution and the reason, by item of _stalls
        self._worker = _TestWorker(name="test-worker", middleware=middleware, step_domain=step_domain)
        self._worker._options.resources = self._direct_calls._resources
        self._own: Service | None = None  # the current run of the sandbox's worker
        self._applications: list[Service] = []  # the runs of the application's workers
        self._own_queues: set[str] = set()  # the queues that the sandbox's worker has served
        self._set_order = SetOrder()
        self._samplers = Samplers(TEST_EVENTS, watches_cancellations=True)
        self._injector: Injector | None = None  # set during a run of explore
        self._explored_keys: list[str] = []  # the ids of the keyed executions of the last such run
        self._closed = False

    def __enter__(self) -> Self:
        environment = {**os.environ, "PAWL_NAMESPACE": ""}
        self._server = _ServerProcess("sandbox", "--skip-time", "--nodes", str(self._nodes), env=environment)
        ready = self._server.ready()
        self.address, self._control_host = ready["addr"], urlsplit(ready["control"]).netloc

        # The credentials, the build and the namespace of a real cluster must not apply to the sandbox.
        names = ["ADDR", "TOKEN", "TOKEN_FILE", "CA_FILE", "CLIENT_CERT_FILE", "CLIENT_KEY_FILE", "BUILD", "NAMESPACE"]
        self._environment = {f"PAWL_{name}": os.environ.pop(f"PAWL_{name}", None) for name in names}
        os.environ["PAWL_ADDR"] = self.address
        reset_default_clients()
        self.client = default_client()
        self._async_client: AsyncClient = default_async_client()
        for client in (self.client, self._async_client):
            client._link.before_start, client._link.before_wait = self._serve, self._skip_to_end
        self._worker._client = self.client
        self._outer_launch, Worker._launch_in_sandbox = Worker._launch_in_sandbox, self._launch
        self._direct_calls.__enter__()
        self._repeats = RepeatWatcher(self.client, self._on_stall)
        try:
            run_to_end(self.client._link.require("skipped_time"))
        except BaseException as error:
            self.__exit__(type(error))
            error.add_note("the test kit needs a pawl binary that is at least as new as the SDK")
            raise
        return self

    def __exit__(self, error: type[BaseException] | None, *_: object) -> None:
        try:
            if error is None and not self._stalls:
                self._verify_mocks()
                self._repeats.report_all()
        finally:
            self._close()
        if error is None:
            self._raise_stall()
            if self._crashes:
                raise SandboxError(f"the worker never crashed, because it did not run {', '.join(self._crashes)}")

    def _verify_mocks(self) -> None:
        for name, mocks in self._undeclared_mocks.items():
            declarations = self._known()
            unused = not any(mock.calls for mock in mocks) and all(item.queue != name for item in declarations)
            if unused and (problem := unused_mock_problem(name, declarations, self._child_mocks, self.client)):
                raise SandboxError(f"the mock of {name} never applied, because {problem}")

    def _close(self) -> None:
        self._repeats.stop()
        with self._lock:
            self._closed = True
            for service in self._services():
                _kill(service)
        self._direct_calls.__exit__()
        Worker._launch_in_sandbox = self._outer_launch
        self._set_order.restore()
        self.client.close()
        self._async_client.close()
        reset_default_clients()
        for name, value in self._environment.items():
            os.environ.pop(name, None)
            if value is not None:
                os.environ[name] = value
        self._server.close()

    @overload
    def start(self, target: Target[_P, _T], /, *args: _P.args, **kwargs: _P.kwargs) -> Execution[_T]: ...
    @overload
    def start(self, target: str, /, *args: Any, **kwargs: Any) -> Execution[Any]: ...
    def start(self, target: Any, /, *args: Any, **kwargs: Any) -> Execution[Any]:
        """Starts an execution. Its `result` skips time until the execution ends."""
        return self.client.start(target, *args, **kwargs)

    @overload
    def run(self, target: Target[_P, _T], /, *args: _P.args, **kwargs: _P.kwargs) -> _T: ...
    @overload
    def run(self, target: str, /, *args: Any, **kwargs: Any) -> Any: ...
    def run(self, target: Any, /, *args: Any, **kwargs: Any) -> Any:
        """Starts an execution, skips time until it ends, and returns its result."""
        return self.start(target, *args, **kwargs).result()

    def advance(self, duration: Duration = 0) -> None:
        """Skips time. Timers fire in order. Without a duration, it only waits until the worker has nothing to do.

        Args:
            duration: Seconds or a timedelta.

        Raises:
            SandboxError: A function has stalled, or the workers are still busy after the sandbox's timeout.
        """
        self._skip_by(duration)

    async def advance_async(self, duration: Duration = 0) -> None:
        """Like `advance`, but lets steps run on the caller's event loop meanwhile."""
        await asyncio.to_thread(self._skip_by, duration, asyncio.get_running_loop())

    def wait_stalled(self, execution: Execution[Any]) -> list[WaitReason]:
        """Skips time until a call of a forward-only execution or of a descendant stalls, and returns those stalls.

        These calls no longer fail the test. Continue with `Execution.retry`, `Execution.resolve` or `advance`.

        Raises:
            SandboxError: The execution ends or blocks without such a call, or its own code stalls.
        """
        return self._wait_stalled(execution.id, None)

    async def wait_stalled_async(self, execution: AsyncExecution[Any]) -> list[WaitReason]:
        """Like `wait_stalled`, but lets steps run on the caller's event loop meanwhile."""
        return await asyncio.to_thread(self._wait_stalled, execution.id, asyncio.get_running_loop())

    def _wait_stalled(self, execution_id: str, loop: asyncio.AbstractEventLoop | None) -> list[WaitReason]:
        try:
            self._skip(loop, execution=execution_id)
        except SandboxError as error:
            if not str(error).startswith(_STALLED):
                raise
            self._skip(loop, by="0ms")  # A parallel call may be in its last attempt.
            if not (calls := stalled_calls(self.client.execution(execution_id).why())):
                raise
            self._repeats.waiting.seen.update((remedy.execution_id, remedy.call) for _, remedy in calls)
            return [reason for reason, _ in calls]
        raise SandboxError(f"execution {execution_id} has ended, but the test expected a call to stall")

    def post_callback(self, url: str, payload: Any = None) -> int:
        """Posts to a callback URL as an outside system does, and returns the HTTP status.

        Args:
            url: A URL that a step or a mock has obtained from `Callback.url` in this sandbox.
            payload: A JSON value.

        Raises:
            ValueError: The URL does not belong to the sandbox.
        """
        if (parts := urlsplit(url)).netloc not in self.address.split(","):
            raise ValueError(f"the callback URL has the host {parts.netloc!r}, but the sandbox is at {self.address}")
        with closing(http.client.HTTPConnection(parts.netloc, timeout=self._timeout)) as connection:
            path = f"{parts.path}?{parts.query}"
            connection.request("POST", path, to_json(payload).encode(), {"Content-Type": "application/json"})
            return connection.getresponse().status

    def explore(
        self,
        target: Target[..., _T],
        /,
        *args: Any,
        check: Callable[[Outcome[_T]], object],
        setup: Callable[[], object] = lambda: None,
        signals: Mapping[str, Sequence[Any]] | None = None,
        requests: Mapping[str, Sequence[Any]] | None = None,
        callbacks: Sequence[Any] = (),
        depth: int = 1,
        max_runs: int = 1000,
        faults: Sequence[str] | None = None,
        all_faults: bool = False,
        **kwargs: Any,
    ) -> int:
        """Runs a function without a fault, and then once for each crash, cancellation and failure.

        It returns the number of runs, or raises SandboxError with the shortest sequence of faults that stalls the
        function, fails the check or does not occur. Runs with a timeout or a retry do not count, also for max_runs.

        Each step of a forward-only function also gets an outage: it runs, but its attempts fail until the call stalls
        or raises. `explore` then runs a stalled call again, as an operator would. These runs do not count either.

        The sandbox must run no other execution meanwhile. The executions that a run starts with an execution key are
        deleted before the next run, so that it cannot join them.

        Args:
            check: Runs after each execution. It raises an exception or returns False if the effects are wrong.
            setup: Runs before each execution. Use it to reset the services that the steps call.
            signals: The payloads for each signal name. Each wait gets the next one, or times out if none is left.
            requests: The payloads for each request name, such as "add_item". They are sent like signals.
            callbacks: One payload for each callback, in order.
            depth: The maximum number of faults in one run.
            max_runs: The test fails if it needs more runs.
            faults: Runs only this sequence. Copy it from the message of a failed test.
            all_faults: Adds the timeouts and retries, which a strict or forward-only function always gets.
        """
        script = script_of(signals or {}, requests or {}, callbacks)

        steps = [item for item in reversed(self._known()) if isinstance(item, Step)]
        limits = {s.name: s._defaults.timeout_seconds or s._defaults.total_timeout_seconds for s in steps}

        def run(sequence: list[str], tries: int, slow: str) -> Injector:
            while self._explored_keys:
                with suppress(NotFound):
                    self.client.execution(self._explored_keys.pop()).delete(force=True)
            _require_synchronous("setup", setup())
            existing, collects = keyed_executions(self.client), faults is None and len(sequence) < depth
            injector = Injector(self.client, sequence, script, self._timeout, limits, collects, tries, slow)
            self._injector = injector
            try:
                outcome = injector.finish(self.start(target, *args, **kwargs), self._skip_by)
            finally:
                self._injector = None
                self._explored_keys = sorted(keyed_executions(self.client) - existing, reverse=True)
            if _require_synchronous("check", check(outcome)) is False:
                raise AssertionError("check returned False")
            return injector

        name = getattr(target, "name", target)
        functions = [target] if isinstance(target, Function) else [f for f in self._known() if f.name == name]
        is_strict = any(isinstance(function, Function) and function.strict for function in functions)
        return search(run, depth, max_runs, faults, all_faults or is_strict)

    def mock(self, step: Target[..., Any] | str, *results: Any) -> Mock:
        """Replaces a step or a child in every worker of the sandbox, and returns a `Mock` that records the calls.

        The test fails at its end if the mock could not apply, for example because its name is misspelled.

        Args:
            step: A step, a function, a remote target or a name. A JSON workflow must not be registered.
            *results: One for each attempt; the last one repeats. An exception is raised, a callable is called with the
                step's arguments by name, and any other value is returned. The default is None. For a child, an
                exception fails the execution, and a callable runs as the body of a def function.

        Raises:
            SandboxError: The target cannot be mocked, such as a signal, a request or an entity's method.
        """
        name, mock = step if isinstance(step, str) else step.name, Mock(results)
        known = [step] if isinstance(step, Step | Function) else [d for d in self._known() if d.name == name]
        functions = [item for item in known if isinstance(item, Function)]
        if isinstance(step, Endpoint) or any(function._entity for function in functions):
            raise SandboxError(f"{name} is a signal, a request or a method, which cannot be mocked; mock its steps")
        if isinstance(step, str):
            is_child = len(functions) == len(known) and bool(known or is_remote(name, [CHILD])) and not is_remote(name)
        else:
            is_child = step._kind == CHILD
        with self._lock:
            if is_child:
                self._mock_child(name, 0 if isinstance(step, str) else step.version, functions, mock)
            else:
                steps = [item for item in known if isinstance(item, Step) and (item is step or item in self._served())]
                signature = steps[0]._signature if steps else Signature(_any_arguments, name)
                self._mocks[name] = StepCode(name, mock._run, signature, asynchronous=False, mocked=True)
                if not steps:
                    self._undeclared_mocks.setdefault(name, []).append(mock)
            if self._services():
                self._serve()
        return mock

    def _mock_child(self, name: str, version: int, functions: list[Function[..., Any, Any]], mock: Mock) -> None:
        if any(inspect.iscoroutinefunction(result) for result in mock._results):
            raise SandboxError(f"the mock of the child {name} is async; declare it with def instead of async def")
        remote = Code(name, version or 1, (), _any_arguments, Signature(_any_arguments, name), False, "hold")
        for code in [function._code() for function in functions if version in (0, function.version)] or [remote]:
            try:
                request = RegisterFunctionRequest(name=name, version=code.version, protocol=PROTOCOL)
                request.strict = request.forward_only = code.forward_only
                self.client.call(request)
            except ClusterError as error:
                raise SandboxError(f"the child {name} cannot be mocked: {error}") from error
            self._mocked_functions[f"{name}.v{code.version}"] = code
        self._child_mocks[name] = mock

    def crash_after(self, step: Target[..., Any] | str) -> None:
        """Kills the worker when the step next returns, before it reports the result. Another worker takes over.

        Args:
            step: A step or its name. The test fails if the step never runs.
        """
        self._crashes.append(step if isinstance(step, str) else step.name)

    def kill_leader(self) -> None:
        """Kills the leader, waits for a new one, and restarts the killed node. A step or a mock may call it."""
        self._control("/failover")

    def serve(self) -> None:
        """Starts the worker if it is not running. Call it before another program starts an execution."""
        self._serve()

    def _serve(self, loop: asyncio.AbstractEventLoop | None = None) -> None:
        """Starts or replaces the sandbox's worker as necessary. loop is the event loop of an async caller."""
        if not self._share_loop or current_attempt.get() is not None:
            loop = None
        with self._lock:
            if self._closed:
                return
            programs = [s.program for s in self._services() if s is not self._own]
            programs = [p for p in programs if not p.options.domain and not p.options.build]
            taken = {queue for program in programs for queue in (*program.steps, *program.functions)}
            declarations = [item for item in self._served() if item.queue not in taken]
            mocks = {name: code for name, code in self._mocks.items() if name not in taken}
            children = {queue: code for queue, code in self._mocked_functions.items() if queue not in taken}
            queues = {*mocks, *children, *(queue for item in declarations for queue in (item.queue, *item.was))}
            if (own := self._own) is not None:
                loop_ended = own.shared_loop is not None and not own.shared_loop.loop.is_running()
                if own.shared_loop is not None and not loop_ended:
                    loop = loop or own.shared_loop.loop
                # A worker announces its queues only when it connects, and steps cannot finish on a stopped loop.
                if queues == {*own.program.steps, *own.program.functions} and not (
                    loop_ended and self._needs_loop(own)
                ):
                    if own.shared_loop is None or own.shared_loop.loop is not loop:
                        own.shared_loop = None if loop is None else Mailbox(loop)
                    return
                _kill(own)
                self._own = None
                self._control("/crashed", worker=own.work_stream.name)
            if queues:
                self._delete_stopped_applications(queues)
                self._own_queues |= queues
                steps, functions = collect(declarations)
                options = replace(self._worker._options)
                bind_methods(declarations, options.resources, required=False)
                self._worker.program = Program(
                    declarations, steps | mocks, children | functions, Registration(()), options
                )
                self._own = self._worker._start(loop)
                self._own.log_failure()

    def _delete_stopped_applications(self, queues: set[str]) -> None:
        """Lets the sandbox's worker take over queues. A named application keeps its work after its workers stop."""
        programs = [service.program for service in self._applications]
        names = {p.options.application for p in programs if not queues.isdisjoint([*p.steps, *p.functions])}
        running = {service.program.options.application for service in self._services()}
        for name in names - running - {""}:
            with suppress(NotFound):
                self.client.call(DeleteBuildRequest(name=name))

    def _launch(self, worker: Worker, program: Program, channel: Channel) -> Service:
        """Starts any worker of this process, and instruments it if it connects to the sandbox."""
        if set(channel.settings.addresses).isdisjoint(self.client._link.settings.addresses):
            return (self._outer_launch or Worker._launch)(worker, program, channel)
        options, application_hook = program.options, program.options.on_stall

        def on_stall(stall: Stall) -> None:
            application_hook(stall)
            self._on_stall(stall.execution_id, stall.message)

        options.keep_time, options.check_replay, options.reuse_closures = 0, self._replay, False
        options.eager_replay |= self._replay
        options.reads_inputs = True
        options.on_stall, options.intercept = on_stall, self._intercept
        options.intercept_function = self._intercept_function
        options.crashes_after, options.on_crash = self._crashes_after, self._on_crash
        program.functions = self._samplers.attach(program.functions)
        with self._lock:
            if self._replay:
                self._set_order.instrument(c.body for c in program.functions.values() if c.body is not _any_arguments)
            # An execution may start before the worker has connected, so the sandbox registers for it.
            Registration(
                program.declarations,
                self._triggers,
                build=options.build,
                step_domain=options.step_domain,
                domain=options.domain,
                application=options.application,
            ).send_with(self.client)
            takes_over = not options.domain and not self._own_queues.isdisjoint([*program.steps, *program.functions])
            if options.application and takes_over:  # The cluster treats the sandbox's worker as another program.
                self.client.call(PromoteBuildRequest(name=options.application, take=True, force=True))
            program.registration = Registration(())
            service = worker._launch(program, channel)
            if worker is not self._worker:
                self._applications.append(service)
                if self._own is not None or self._mocks:
                    self._serve()
        return service

    def _services(self) -> list[Service]:
        return [service for service in (self._own, *self._applications) if service and not service.ended.done()]

    def _needs_loop(self, service: Service) -> bool:
        steps = service.program.steps.values()
        return any((code.asynchronous or code.inline) and code.name not in self._mocks for code in steps)

    def _served(self) -> list[Declaration]:
        return expand(self._declarations)

    def _known(self) -> list[Declaration]:
        """Returns the declarations of the sandbox's workers, followed by the others of this process."""
        applications = (item for service in self._applications for item in service.program.declarations)
        return list(dict.fromkeys([*self._served(), *applications, *declared()]))

    def _intercept_function(self, code: Code) -> Code:
        return code if (mock := self._child_mocks.get(code.name)) is None else mock._replace(code)

    def _intercept(self, original: StepCode) -> StepCode:
        code = self._mocks.get(original.name, original)

        def body(**arguments: Any) -> Any:
            injector = self._injector
            return injector.run_step(lambda: code.body(**arguments)) if injector else code.body(**arguments)

        return replace(code, body=body)

    def _skip_by(self, duration: Duration, loop: asyncio.AbstractEventLoop | None = None) -> datetime:
        now = datetime.fromisoformat(self._skip(loop, by=f"{to_millis(duration)}ms")["time"])
        if self._injector is None:  # explore continues the calls that it has stalled.
            self._raise_waiting_call()
        return now

    def _skip_to_end(self, execution_id: str, loop: asyncio.AbstractEventLoop | None = None) -> None:
        try:
            self._skip(loop, execution=execution_id)
        except SandboxError as error:
            if str(error).startswith(_STALLED):
                self._raise_waiting_call()
            raise

    def _raise_waiting_call(self) -> None:
        if calls := self._repeats.waiting.unseen():
            self._repeats.waiting.seen.update(calls)
            (execution_id, _), message = min(calls.items())
            raise SandboxError(f"execution {execution_id} has stalled: {message}") from None

    def _skip(self, loop: asyncio.AbstractEventLoop | None, **parameters: str) -> Any:
        self._serve(loop)
        for service in filter(self._needs_loop, self._services()):
            if service.shared_loop is not None and service.shared_loop.loop is asyncio._get_running_loop():
                self._leave_loop(service)
        try:
            return self._control("/skip", timeout=f"{to_millis(self._timeout)}ms", **parameters)
        finally:
            self._raise_stall()

    def _leave_loop(self, service: Service) -> None:
        """Moves the steps of a worker away from the event loop that the caller is about to block."""
        is_running = any(task.get_name() == STEP_TASK for task in asyncio.all_tasks())
        if service is not self._own or service._serves_inline_steps or is_running:
            raise SandboxError("this call would block the event loop of the steps; await advance_async or run_async")
        self._share_loop = False
        service.work_stream.engine.submit(service.leave_shared_loop()).result()

    def _raise_stall(self) -> None:
        stalls, self._stalls = self._stalls, []
        for stall in stalls:
            if not self._is_late(stall):
                raise SandboxError(stall) from None

    def _is_late(self, stall: str) -> bool:
        """Reports whether an earlier stall has ended the execution. The later one must not fail the next test."""
        if self._closed or (further := self._further_stalls.get(stall)) is None:
            return False
        try:
            info = self.client.execution(further[0]).info()
        except NotFound:  # Skipped time has passed its retention period.
            return True
        return info.status == "TERMINATED" and info.reason != further[1][:_MAX_REASON]

    def _on_stall(self, execution_id: str, reason: str) -> None:
        if "not deterministic" in reason:
            reason += self._set_order.advice(execution_id)
        seen, stall = (
            self._seen_stalls.setdefault(execution_id, set()),
            f"execution {execution_id} has stalled: {reason}",
        )
        if reason not in seen:  # It can stall again before it is terminated, and so can its inline steps.
            if seen:
                self._further_stalls[stall] = execution_id, reason
            seen.add(reason)
            self._stalls.append(stall)
        self._in_background(lambda: self._terminate(execution_id, reason[:_MAX_REASON]))

    def _terminate(self, execution_id: str, reason: str) -> None:
        self._repeats.waiting.ignore_caller(execution_id)
        with suppress(Conflict):  # explore also terminates the execution of a failed run.
            self.client.execution(execution_id).terminate(reason)

    def _crashes_after(self, attempt: Attempt) -> bool:
        if attempt.step in self._crashes:
            self._crashes.remove(attempt.step)
            return True
        return (injector := self._injector) is not None and injector.crashes_after(attempt)

    def _on_crash(self, worker: str) -> None:
        self._in_background(lambda: self._control("/crashed", worker=worker))

    def _in_background(self, job: Callable[[], object]) -> None:
        def run() -> None:
            try:
                job()
            except Exception as error:
                if not self._closed and not self._stalls:
                    self._stalls.append(f"the test kit failed: {error}")

        run_in_thread(run)

    def _control(self, path: str, **parameters: str) -> Any:
        connection = http.client.HTTPConnection(self._control_host, timeout=self._timeout + _START_SECONDS)
        try:
            connection.request("POST", f"{path}?{urlencode(parameters)}")
            response = connection.getresponse()
            body = json.load(response)
        finally:
            connection.close()
        if response.status != 200:
            raise SandboxError(self._repeats.explain(body["message"]))
        return body


def _kill(service: Service) -> None:
    service.work_stream.engine.post(service.kill)
    service.ended.exception(_STOP_SECONDS)
