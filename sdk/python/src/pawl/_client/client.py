"""The sync and async clients."""

from __future__ import annotations

import contextlib
import functools
import os
from collections.abc import AsyncGenerator, Callable, Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any, Literal, ParamSpec, Self, TypeVar, overload

from google.protobuf.message import Message

from pawl._client.blocking import blocking, iterating
from pawl._client.execution import AsyncExecution, Execution, warn_of_ignored_input
from pawl._client.link import Link
from pawl._client.records import ExecutionInfo, ScheduleInfo, TaskInfo
from pawl._client.repairs import require_bulk_options, resolve_parked
from pawl._client.startable import Startable, as_startable
from pawl._context import worker_namespace
from pawl._errors import ClusterError, NotFound, PermissionDenied, from_detail
from pawl._payload import decoder_of, encode_signal, to_json
from pawl._replay.records import STEP
from pawl._threads import log, run_to_end
from pawl._transport.channel import method_of
from pawl._transport.settings import Settings
from pawl.api.v1 import schedule_pb2
from pawl.api.v1.definition_pb2 import ApplyDefinitionRequest
from pawl.api.v1.execution_pb2 import (
    BulkExecutionsRequest,
    FindExecutionRequest,
    ListExecutionsRequest,
    StartExecutionRequest,
)
from pawl.api.v1.task_pb2 import ListTasksRequest, ResolveParkedRequest

P = ParamSpec("P")
T = TypeVar("T")

Operation = Literal[
    "pause", "resume", "restart", "retry", "terminate", "delete", "terminate_delete", "rerun",
    "skip", "jump", "set_variables", "reset_callbacks", "decide", "upgrade", "cancel",
]  # fmt: skip

_PAGE = 1000


class _Connected:
    _blocking: bool

    def __init__(
        self,
        address: str | Sequence[str] | None = None,
        *,
        token: str | Callable[[], str] | None = None,
        ca_file: str | None = None,
        cert_file: str | None = None,
        key_file: str | None = None,
        discovery: bool | None = None,
        timeout: float = 30,
        keepalive_timeout: float | None = None,
        namespace: str | None = None,
    ) -> None:
        """Creates a client, which connects at its first request. Omitted arguments come from the environment.

        Args:
            address: The nodes, as a list or separated by commas. One reachable node is enough. Default: PAWL_ADDR.
            token: A token, or a function that returns the current one. The function is called now, and then on a
                background thread about once a second while there are requests. Default: PAWL_TOKEN or PAWL_TOKEN_FILE.
            ca_file: The PEM file of the CAs to trust. Default: PAWL_CA_FILE.
            cert_file: The client certificate. Default: PAWL_CLIENT_CERT_FILE.
            key_file: The key of the client certificate. Default: PAWL_CLIENT_KEY_FILE.
            discovery: Whether to use the addresses that nodes advertise. Default: PAWL_DISCOVERY, or else true.
            timeout: The number of seconds for which a request is retried while the cluster is unavailable.
            keepalive_timeout: The number of seconds after which a connection that does not answer pings is closed.
                0 turns pings off. Default: PAWL_KEEPALIVE_TIMEOUT, or else 1.4.
            namespace: The namespace of all requests. Default: PAWL_NAMESPACE. With an empty name, the cluster uses the
                namespace of the caller's account, or else "default". Requests raise `NoNamespace` if it does not exist.
        """
        settings = Settings(address, token, ca_file, cert_file, key_file, discovery, keepalive_timeout, namespace)
        self._link = Link(settings, timeout, self._blocking)

    def close(self) -> None:
        """Closes the connections, and fails the requests in flight."""
        self._link.close()


class AsyncClient(_Connected):
    """A client for asyncio. It follows the leader, and retries with request ids, so that nothing is done twice.

    Any event loop may use it, also after a fork.
    """

    _blocking = False

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        self.close()

    @overload
    async def start(self, target: Startable[P, T], /, *args: P.args, **kwargs: P.kwargs) -> AsyncExecution[T]: ...
    @overload
    async def start(self, target: str, /, *args: Any, **kwargs: Any) -> AsyncExecution[Any]: ...
    async def start(self, target: Startable[Any, Any] | str, /, *args: Any, **kwargs: Any) -> AsyncExecution[Any]:
        """Starts a function, a workflow or a job, and returns when the start is durable on a quorum of nodes.

        Args:
            target: A function, a step, a remote target or a name. The remaining arguments are its input. Set the
                execution key and other options with `Target.options`.

        Raises:
            PayloadError: An argument is not JSON, is too large, or does not fit a forward-only function.
            AlreadyExists: The execution key is in use.
            NotFound: The target is not registered.
            QuotaExceeded: The namespace has too many open executions.
            ClusterError: The request has failed. If `definite` is false, the execution may have started.
        """
        target = as_startable(target)
        return await self._start(target, await self._start_request(target, args, kwargs))

    @overload
    async def run(self, target: Startable[P, T], /, *args: P.args, **kwargs: P.kwargs) -> T: ...
    @overload
    async def run(self, target: str, /, *args: Any, **kwargs: Any) -> Any: ...
    async def run(self, target: Startable[Any, Any] | str, /, *args: Any, **kwargs: Any) -> Any:
        """Like `start`, but waits for the result. Concurrent calls share messages, so it has the highest throughput.

        Raises:
            ExecutionFailed: The execution has failed, timed out or been terminated.
        """
        target = as_startable(target)
        request = await self._start_request(target, args, kwargs)
        run = await self._link.run(request)
        if not run.execution_id:
            return await (await self._start(target, request, unknown=run.sent)).result()
        execution: AsyncExecution[Any]
        execution = AsyncExecution(self._link, run.execution_id, target._result, target._wraps, run.position)
        return await execution.result() if run.ended is None else execution._outcome(run.ended)

    @overload
    def execution(self, id: str, target: Startable[Any, T]) -> AsyncExecution[T]: ...
    @overload
    def execution(self, id: str, target: None = None) -> AsyncExecution[Any]: ...
    def execution(self, id: str, target: Startable[Any, Any] | None = None) -> AsyncExecution[Any]:
        """Returns the handle of an existing execution, without a request.

        Args:
            id: The execution id.
            target: Provides the type of the result. By default, the result is plain JSON.
        """
        if target is None:
            return AsyncExecution(self._link, id, decoder_of(Any), wraps=True)
        return AsyncExecution(self._link, id, target._result, target._wraps)

    async def search(
        self, query: str = "", *, text: str = "", sort: str = "", limit: int = 0, time_zone: str = ""
    ) -> AsyncGenerator[ExecutionInfo, None]:
        """Yields the executions that match a query.

        Args:
            query: Conditions such as `status = FAILED AND variables.stage = paid`. The default matches all.
            text: Words and quoted phrases, each of which must occur in some field.
            sort: An order such as "startTime:ASC". The default is newest first.
            limit: The maximum number of results. 0 means all.
            time_zone: The time zone of dates in the query. The default is UTC.

        Raises:
            ClusterError: The query is invalid.
        """
        request = ListExecutionsRequest(query=query, text=text, sort=sort, time_zone=time_zone)
        async for execution in self._pages(request, "executions", limit):
            yield ExecutionInfo._of(execution)

    async def search_tasks(
        self, query: str = "", *, text: str = "", sort: str = "", limit: int = 0, time_zone: str = ""
    ) -> AsyncGenerator[TaskInfo, None]:
        """Like `search`, for tasks. Each attempt is a separate task."""
        request = ListTasksRequest(query=query, text=text, sort=sort, time_zone=time_zone)
        async for found in self._pages(request, "tasks", limit):
            yield TaskInfo._of(found.task)

    async def bulk(self, /, operation: Operation, ids: Iterable[str], **options: Any) -> dict[str, ClusterError]:
        """Applies an operation to many executions, and returns the errors by execution id.

        Args:
            operation: The name of the operation, such as "cancel".
            ids: The execution ids. They are sent in batches of 1,000.
            **options: Fields of BulkExecutionsRequest, such as reason, force, final, dry_run and steps. A repair that
                lacks confirmation is skipped, and its error has a `plan`. confirm maps execution ids to digests.
        """
        if isinstance(ids, str):
            raise TypeError("ids must be a list of execution ids, and not one string")
        options = {name: to_json(value) if name in ("input", "output") else value for name, value in options.items()}
        await require_bulk_options(self._link, options)
        if isinstance(options.get("steps"), str):
            options["steps"] = [options["steps"]]
        errors, ids, digests = {}, list(ids), options.pop("confirm", None) or {}
        if not isinstance(digests, Mapping):
            raise TypeError("confirm must map each execution id to the digest of its plan")
        for first in range(0, len(ids), _PAGE):
            request = BulkExecutionsRequest(verb=operation.upper(), execution_ids=ids[first : first + _PAGE], **options)
            request.confirm.update({id: digests[id] for id in request.execution_ids if id in digests})
            for result in (await self._link.call(request)).results:
                if result.HasField("error"):
                    errors[result.execution_id] = from_detail(result.error)
                elif result.plan.warnings or (result.plan.needs_confirmation and result.execution_id not in digests):
                    log.warning("execution %s: %s", result.execution_id, result.plan.summary)
        return errors

    async def resume_parked(
        self,
        *,
        step: str = "",
        definition: str = "",
        execution: str = "",
        call: str = "",
        reason: str = "",
        dry_run: bool = False,
    ) -> int:
        """Runs parked calls again with their idempotency keys and all their retries, and returns their number.

        A call must match every given filter. Either step or execution is required.

        Args:
            step: The name of the step or task type.
            definition: The name of the calling function.
            execution: An execution id.
            call: A reference name in that execution.
            reason: A note for each execution's history.
            dry_run: Whether to only count the calls.

        Raises:
            Conflict: The named call is not parked.
        """
        request = ResolveParkedRequest(action="RESUME", step=step, definition=definition, execution_id=execution)
        request.ref, request.reason, request.dry_run = call, reason, dry_run
        return await resolve_parked(self._link, request)

    async def fail_parked(
        self,
        *,
        step: str = "",
        definition: str = "",
        execution: str = "",
        call: str = "",
        reason: str = "",
        dry_run: bool = False,
    ) -> int:
        """Like `resume_parked`, but delivers the last error of each call to its function."""
        request = ResolveParkedRequest(action="FAIL", step=step, definition=definition, execution_id=execution)
        request.ref, request.reason, request.dry_run = call, reason, dry_run
        return await resolve_parked(self._link, request)

    async def complete_parked(
        self,
        result: Any,
        *,
        step: str = "",
        definition: str = "",
        execution: str = "",
        call: str = "",
        reason: str = "",
        dry_run: bool = False,
    ) -> int:
        """Like `resume_parked`, but completes a call with a result instead of running it.

        Args:
            result: The value that the function receives.
            call: A reference name, or "*" to give the same result to all parked calls of the step.

        Raises:
            Conflict: The named call is not parked, or several calls match and call is not "*".
        """
        request = ResolveParkedRequest(action="COMPLETE", step=step, definition=definition, execution_id=execution)
        request.ref, request.reason, request.dry_run, request.result = call, reason, dry_run, encode_signal(result)
        return await resolve_parked(self._link, request)

    async def resume_as_new_work(
        self, *, execution: str, call: str = "", step: str = "", reason: str = "", dry_run: bool = False
    ) -> int:
        """Like `resume_parked`, but runs possible repeats, which that method never selects.

        A possible repeat is parked after a retry, because it may be the same work as the call that its `may_repeat`
        names. It gets its own idempotency key, so compare the arguments of both calls first.
        """
        request = ResolveParkedRequest(action="RESUME", new_work=True, step=step, execution_id=execution)
        request.ref, request.reason, request.dry_run = call, reason, dry_run
        return await resolve_parked(self._link, request)

    async def complete_as_same_work(
        self, earlier: str, *, execution: str, call: str, reason: str = "", dry_run: bool = False
    ) -> int:
        """Like `complete_parked`, but gives a possible repeat the result or error of an earlier call.

        Args:
            earlier: The reference name of the call that is the same work. If it is held for a retry, it runs first.
        """
        request = ResolveParkedRequest(action="COMPLETE", same_as=earlier, execution_id=execution)
        request.ref, request.reason, request.dry_run = call, reason, dry_run
        return await resolve_parked(self._link, request)

    async def apply(
        self,
        document: Mapping[str, Any] | Sequence[Mapping[str, Any]] | str | Path,
        *,
        overwrite: bool = False,
        if_absent: bool = False,
        reason: str = "",
    ) -> None:
        """Registers a workflow, task type, policy, schema, integration, event handler or schedule, or a list of them.

        Task types and policies are the program's defaults: they replace earlier defaults, but not an operator's edit.
        Skipped documents are logged.

        Args:
            document: An object, a JSON or YAML text, or the Path of a file.
            overwrite: Replaces an edit, and counts as one. It also replaces a workflow with the same version.
            if_absent: Skips task types and policies that are already registered.
            reason: A note for the revision history.

        Raises:
            AlreadyExists: A different workflow has the same name and version.
            ClusterError: The document is invalid. `problems` lists the fields.
        """
        if isinstance(document, os.PathLike):
            document = document.read_text("utf-8")
        source = document if isinstance(document, str) else to_json(document)
        response = await self._link.call(
            ApplyDefinitionRequest(
                source=source, overwrite=overwrite, as_default=not overwrite, if_absent=if_absent, reason=reason
            )
        )
        for warning in response.warnings:
            log.warning("%s: %s", warning.path or "document", warning.message)
        skipped = ", ".join(response.skipped_documents)
        if skipped and if_absent:
            log.info("skipped documents that are already registered: %s", skipped)
        elif skipped:
            log.warning("skipped documents that an operator has edited: %s; use overwrite to replace them", skipped)

    async def put_schedule(
        self,
        /,
        name: str,
        cron: str,
        target: Startable[Any, Any] | str,
        input: Any = None,
        *,
        time_zone: str = "UTC",
        **fields: Any,
    ) -> None:
        """Creates or replaces a schedule. To declare one beside its function, use `Cron`.

        Args:
            name: The name of the schedule.
            cron: A cron expression, such as "0 2 * * *".
            target: A function, a workflow, an entity's method, a request or a name.
            input: The arguments by name, or the payload of a request. By default, there are none.
            time_zone: The IANA time zone of the expression.
            **fields: Further keys of the schedule's document, such as overlapPolicy.

        Raises:
            TypeError: The target is a step.
            ClusterError: The schedule is invalid.
        """
        target = as_startable(target)
        if target._kind == STEP:
            raise TypeError(f"a schedule starts a function or a workflow, but {target.name} is a step")
        await self._register(target)
        start = {"name": target.name, "input": target._scheduled_input(input)}
        if target.version:
            start["version"] = target.version
        document = {"name": name, "cronExpression": cron, "zoneId": time_zone, "startWorkflowRequest": start, **fields}
        for warning in (await self._link.call(schedule_pb2.PutScheduleRequest(source=to_json(document)))).warnings:
            log.warning("schedule %s: %s", name, warning.message)

    async def schedule(self, name: str) -> ScheduleInfo:
        """Returns one schedule.

        Args:
            name: The name of the schedule.

        Raises:
            NotFound: The schedule does not exist.
        """
        return ScheduleInfo._of((await self._link.call(schedule_pb2.GetScheduleRequest(name=name))).schedule)

    async def schedules(self) -> list[ScheduleInfo]:
        """Returns all schedules, ordered by name."""
        return [ScheduleInfo._of(s) async for s in self._pages(schedule_pb2.ListSchedulesRequest(), "schedules", 0)]

    async def pause_schedule(self, name: str, reason: str = "") -> None:
        """Stops a schedule from starting executions.

        Args:
            name: The name of the schedule.
            reason: A note that is shown with the schedule.

        Raises:
            NotFound: The schedule does not exist.
        """
        await self._link.call(schedule_pb2.PauseScheduleRequest(name=name, reason=reason))

    async def resume_schedule(self, name: str) -> None:
        """Resumes a schedule at its next run time.

        Args:
            name: The name of the schedule.

        Raises:
            NotFound: The schedule does not exist.
        """
        await self._link.call(schedule_pb2.ResumeScheduleRequest(name=name))

    async def run_schedule(self, name: str) -> str:
        """Starts the schedule's workflow now, and returns the execution id.

        Args:
            name: The name of the schedule.

        Raises:
            NotFound: The schedule does not exist.
        """
        return str((await self._link.call(schedule_pb2.RunScheduleRequest(name=name))).execution_id)

    async def delete_schedule(self, name: str) -> None:
        """Deletes a schedule. Executions that it has started continue.

        Args:
            name: The name of the schedule.
        """
        await self._link.call(schedule_pb2.DeleteScheduleRequest(name=name))

    async def call(self, request: Message) -> Any:
        """Sends the request of any unary RPC from `pawl.api.v1`, with retries, and returns the response.

        Args:
            request: The request message. Its type selects the RPC.

        Raises:
            TypeError: The message is not the request of a unary RPC.
            ClusterError: The request has failed.
        """
        if method_of(request.DESCRIPTOR).streams:
            raise TypeError(f"{request.DESCRIPTOR.name} is the request of a stream, but call sends only unary requests")
        return await self._link.call(request)

    async def _start_request(
        self, target: Startable[Any, Any], args: tuple[Any, ...], kwargs: dict[str, Any]
    ) -> StartExecutionRequest:
        request = target._start_request(args, kwargs)
        if request.context:
            await self._link.require("request_context")
        if request.build:
            await self._link.require("builds")
        if request.delay_millis:
            await self._link.require("interaction")
        return request

    async def _find(self, target: Startable[Any, T], key: str) -> AsyncExecution[T]:
        await self._link.require("interaction")
        found = await self._link.call(FindExecutionRequest(definition=target.name, key=key, scope=target._scope))
        return AsyncExecution(self._link, found.execution_id, target._result, target._wraps, found.position)

    async def _start(
        self, target: Startable[Any, T], request: StartExecutionRequest, unknown: bool = False
    ) -> AsyncExecution[T]:
        await self._link.hook(self._link.before_start)
        try:
            response = await self._link.call(request, unknown=unknown)
        except NotFound:
            if not await self._register(target):
                raise
            request.request_id = ""  # The cluster may remember the rejection.
            response = await self._link.call(request)
        if response.different_input:
            warn_of_ignored_input(response.execution_id)
        existing = response.existing and bool(request.key)
        return AsyncExecution(
            self._link, response.execution_id, target._result, target._wraps, response.position, existing
        )

    async def _register(self, target: Startable[Any, Any]) -> bool:
        """Registers a function before any worker has, if the caller is permitted to."""
        if (request := target._registration()) is not None:
            if request.entity or request.requests:
                await self._link.require("interaction")
            if request.forward_only:
                await self._link.require("forward_only")
            with contextlib.suppress(PermissionDenied):
                await self._link.call(request)
                return True
        return False

    async def _pages(self, request: Any, field: str, limit: int) -> AsyncGenerator[Any, None]:
        count = 0
        while True:
            request.limit = min(limit - count, _PAGE) if limit > 0 else _PAGE
            page = await self._link.call(request)
            for item in getattr(page, field):
                count += 1
                yield item
            if not page.next or 0 < limit <= count:
                return
            request.cursor = page.next


class Client(_Connected):
    """A client. It follows the leader, and retries with request ids, so that nothing is done twice.

    Any thread may use it, also after a fork.
    """

    _blocking = True

    @functools.cached_property
    def _async(self) -> AsyncClient:
        client = AsyncClient.__new__(AsyncClient)
        client._link = self._link
        return client

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    @overload
    def start(self, target: Startable[P, T], /, *args: P.args, **kwargs: P.kwargs) -> Execution[T]: ...
    @overload
    def start(self, target: str, /, *args: Any, **kwargs: Any) -> Execution[Any]: ...
    def start(self, target: Any, /, *args: Any, **kwargs: Any) -> Execution[Any]:
        """Starts a function, a workflow or a job, and returns when the start is durable on a quorum of nodes.

        Args:
            target: A function, a step, a remote target or a name. The remaining arguments are its input. Set the
                execution key and other options with `Target.options`.

        Raises:
            PayloadError: An argument is not JSON, is too large, or does not fit a forward-only function.
            AlreadyExists: The execution key is in use.
            NotFound: The target is not registered.
            QuotaExceeded: The namespace has too many open executions.
            ClusterError: The request has failed. If `definite` is false, the execution may have started.
        """
        return Execution(run_to_end(self._async.start(target, *args, **kwargs)))

    @overload
    def run(self, target: Startable[P, T], /, *args: P.args, **kwargs: P.kwargs) -> T: ...
    @overload
    def run(self, target: str, /, *args: Any, **kwargs: Any) -> Any: ...
    def run(self, target: Any, /, *args: Any, **kwargs: Any) -> Any:
        """Like `start`, but waits for the result. Concurrent calls share messages, so it has the highest throughput.

        Raises:
            ExecutionFailed: The execution has failed, timed out or been terminated.
        """
        return run_to_end(self._async.run(target, *args, **kwargs))

    @overload
    def execution(self, id: str, target: Startable[Any, T]) -> Execution[T]: ...
    @overload
    def execution(self, id: str, target: None = None) -> Execution[Any]: ...
    def execution(self, id: str, target: Startable[Any, Any] | None = None) -> Execution[Any]:
        """Returns the handle of an existing execution, without a request.

        Args:
            id: The execution id.
            target: Provides the type of the result. By default, the result is plain JSON.
        """
        return Execution(self._async.execution(id, target))

    search = iterating(AsyncClient.search)
    search_tasks = iterating(AsyncClient.search_tasks)
    bulk = blocking(AsyncClient.bulk)
    resume_parked = blocking(AsyncClient.resume_parked)
    fail_parked = blocking(AsyncClient.fail_parked)
    complete_parked = blocking(AsyncClient.complete_parked)
    resume_as_new_work = blocking(AsyncClient.resume_as_new_work)
    complete_as_same_work = blocking(AsyncClient.complete_as_same_work)
    apply = blocking(AsyncClient.apply)
    put_schedule = blocking(AsyncClient.put_schedule)
    schedule = blocking(AsyncClient.schedule)
    schedules = blocking(AsyncClient.schedules)
    pause_schedule = blocking(AsyncClient.pause_schedule)
    resume_schedule = blocking(AsyncClient.resume_schedule)
    run_schedule = blocking(AsyncClient.run_schedule)
    delete_schedule = blocking(AsyncClient.delete_schedule)
    call = blocking(AsyncClient.call)


def default_client() -> Client:
    """Returns the client that the environment configures. In a step, it has the namespace of the step's worker."""
    client, namespace = _shared_client(None), worker_namespace.get()
    return client if namespace in (None, client._link.settings.namespace) else _shared_client(namespace)


def default_async_client() -> AsyncClient:
    client, namespace = _shared_async_client(None), worker_namespace.get()
    return client if namespace in (None, client._link.settings.namespace) else _shared_async_client(namespace)


def reset_default_clients() -> None:
    """Makes the next default clients read the environment again."""
    _shared_client.cache_clear()
    _shared_async_client.cache_clear()


@functools.cache
def _shared_client(namespace: str | None) -> Client:
    return Client(namespace=namespace)


@functools.cache
def _shared_async_client(namespace: str | None) -> AsyncClient:
    return AsyncClient(namespace=namespace)
