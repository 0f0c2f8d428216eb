"""Handles of executions."""

from __future__ import annotations

import os
from collections.abc import AsyncGenerator, Iterable, Iterator, Mapping
from contextlib import aclosing
from types import EllipsisType
from typing import Any, Generic, Literal, TypeVar, overload
from urllib.parse import quote

from google.protobuf.message import Message

from pawl._client.blocking import blocking, iterating
from pawl._client.compensations import RemainingCompensation, selection_request
from pawl._client.link import Link
from pawl._client.records import (
    Change,
    Chunk,
    ExecutionInfo,
    TaskInfo,
    WaitReason,
    object_of,
    status_name,
    task_status_name,
    time_of,
)
from pawl._client.repairs import Repair, log_resolution, resolve_request, retry_request, send_repair
from pawl._client.waiter import Waiter
from pawl._duration import Duration
from pawl._effects import remaining_effects
from pawl._errors import ExecutionFailed, PayloadError, cluster_error
from pawl._payload import Decoder, decoder_of, encode, encode_object, encode_signal, error_details
from pawl._plans import RepairPlan
from pawl._threads import log, run_to_end
from pawl.api.v1 import execution_pb2 as pb
from pawl.api.v1.stream_pb2 import StreamExecutionRequest
from pawl.api.v1.task_pb2 import UpdateTaskRequest

T = TypeVar("T")
Payload = TypeVar("Payload")


def optional(value: Any) -> str:
    """Encodes an object. None becomes the empty string, which keeps the current value."""
    return "" if value is None else encode_object(value)


class SignalType(Generic[Payload]):
    """The base class of `pawl.Signal`, with the attributes that a sender needs."""

    name: str
    _type: Any


class AsyncExecution(Generic[T]):
    """An execution whose result has the type T, for asyncio."""

    def __init__(
        self, link: Link, id: str, result: Decoder, wraps: bool, position: str = "", existing: bool = False
    ) -> None:
        self.id = id
        self.existing = existing
        """Whether the start returned an execution that already had the execution key."""
        self._link, self._result, self._wraps, self._position = link, result, wraps, position

    def __repr__(self) -> str:
        return f"<pawl.AsyncExecution {self.id}>"

    async def result(self, timeout: Duration | None = None) -> T:
        """Waits until the execution ends, also across failovers, and returns its result.

        Args:
            timeout: The longest wait, in seconds or as a timedelta. By default, there is no limit.

        Raises:
            ExecutionFailed: The execution has failed, timed out or been terminated.
            TimeoutError: The timeout has passed. The execution continues. If it is stalled, the message and the
                attribute `stall_reason` give the reason. Otherwise that attribute is empty.
            PayloadError: The result does not fit its type.
        """
        await self._link.hook(self._link.before_wait, self.id)
        return self._outcome((await self._waiter(timeout).until_end(())).execution)

    async def wait_for(self, *refs: str, timeout: Duration | None = None) -> TaskInfo | None:
        """Waits until a task with one of the reference names has ended. Returns None if the execution ends first.

        Args:
            *refs: The reference names.
            timeout: The longest wait, in seconds or as a timedelta. By default, there is no limit.

        Raises:
            TimeoutError: The timeout has passed.
        """
        response = await self._waiter(timeout).until_end(refs)
        return TaskInfo._of(response.reached) if response.HasField("reached") else None

    @overload
    async def signal(self, name: SignalType[Payload], payload: Payload, *, key: str = "") -> None: ...
    @overload
    async def signal(self, name: str, payload: Any = ..., *, key: str = "") -> None: ...
    async def signal(self, name: SignalType[Any] | str, payload: Any = ..., *, key: str = "") -> None:
        """Sends a signal to a function, which keeps it until it waits. In a JSON workflow, it ends that WAIT task.

        Args:
            name: A `Signal`, or the name of one.
            payload: A JSON value. The default is an empty object.
            key: A deduplication key. The execution ignores a signal that repeats the name and key of a recent one.

        Raises:
            PayloadError: The payload is not JSON, or does not fit the type of the `Signal`.
            Conflict: The execution has ended, or no WAIT task is open.
            Overloaded: The execution has 1,000 unread signals, or 4 MiB of them.
        """
        if payload is ... or (payload is None and not self._wraps):
            payload = {}
        if isinstance(name, SignalType):
            output = decoder_of(name._type).encode(payload, must_fit=True, raw=True)
            name = name.name
        else:
            output = encode_signal(payload) if self._wraps else encode(payload, wrap_all=False)
        if key:
            await self._link.require("interaction")
        request = pb.SignalExecutionRequest(execution_id=self.id, ref=name, output=output, key=key)
        if (await self._link.call(request)).different_input:
            warn_of_ignored_input(self.id)

    async def info(self) -> ExecutionInfo:
        """Returns the status and the payloads."""
        return ExecutionInfo._of((await self._link.call(pb.GetExecutionRequest(execution_id=self.id))).execution)

    async def state(self) -> dict[str, Any]:
        """Returns the variables, which a function writes with `pawl.set_state`."""
        return object_of((await self._link.call(pb.GetExecutionRequest(execution_id=self.id))).execution.variables)

    async def wait_for_state(self, name: str, timeout: Duration | None = None) -> Any:
        """Waits until a state value is set and is not None, and returns it. It returns an existing value at once.

        The wait continues across failovers and `continue_with`, which keeps the state. It can miss a value that the
        function overwrites soon afterwards.

        Args:
            name: The name of the value in `pawl.set_state`.
            timeout: The longest wait, in seconds or as a timedelta. By default, there is no limit.

        Raises:
            ExecutionFailed: The execution has failed, timed out or been terminated without the value.
            Conflict: The execution has completed without the value.
            TimeoutError: The timeout has passed. The error reports a stall, as in `result`.
        """
        if not isinstance(name, str):
            raise TypeError(f"name is {name!r}; use the name of a state value")
        value, latest = await self._waiter(timeout).until_state(name)
        if value is not None:
            return value
        if latest.status != pb.Execution.COMPLETED:
            raise self._failure(latest)
        raise cluster_error("conflict", f"execution {self.id} has completed without the state value {name!r}")

    async def tasks(self) -> list[TaskInfo]:
        """Returns every attempt of every task, oldest first."""
        request = pb.GetExecutionRequest(execution_id=self.id, tasks=True, page_by_size=True, first_serial=1)
        tasks: list[TaskInfo] = []
        while request.first_serial:
            page = await self._link.call(request)
            tasks.extend(map(TaskInfo._of, page.tasks))
            request.first_serial = page.next_serial
        return tasks

    async def record(self, path: str | os.PathLike[str] | None = None, *, children: bool = False) -> bytes:
        """Returns the recording of an open or archived execution, for `pawl.replay`. It may have up to 1 GiB.

        Args:
            path: A file to write the recording to. Only its owner can read a new file, because it contains payloads.
            children: Whether to include the descendants.
        """
        data = await self._link.download(f"/recordings/{quote(self.id, safe='')}{'?children=true' if children else ''}")
        if path is not None:
            with open(path, "wb", opener=lambda name, flags: os.open(name, flags, 0o600)) as file:
                file.write(data)
        return data

    async def why(self) -> list[WaitReason]:
        """Explains why the execution is waiting or has stalled."""
        response = await self._link.call(pb.ExplainExecutionRequest(id=self.id))
        return [WaitReason._of(reason) for reason in response.reasons]

    async def stream(self, after: int = 0) -> AsyncGenerator[Chunk, None]:
        """Yields the chunks after a cursor until the execution ends. A failover causes no gap and no duplicate.

        Args:
            after: The `cursor` of the last chunk that was read. 0 starts at the first chunk.
        """
        async with aclosing(
            self._link.follow(lambda: StreamExecutionRequest(execution_id=self.id, after=after))
        ) as messages:
            async for message in messages:
                for chunk in message.chunks:
                    after = chunk.cursor
                    yield Chunk._of(chunk)
                if message.status == "DELETED":
                    raise cluster_error("not_found", f"execution {self.id} was deleted")
                if message.ended:
                    return

    async def watch(self) -> AsyncGenerator[Change, None]:
        """Yields the current state, and then each change until the execution ends. It continues across failovers."""
        position = self._position
        seen: dict[str, int] = {}
        async with aclosing(
            self._link.follow(lambda: pb.WatchExecutionRequest(execution_id=self.id, at_least=position))
        ) as messages:
            async for message in messages:
                position = message.position or position
                for change in _changes(message, seen):
                    yield change
                if message.ended:
                    return

    async def cancel(self, reason: str = "", *, force: bool = False, final: bool = False) -> None:
        """Interrupts a function or a JSON workflow, which runs its compensations and ends.

        Without `final` or `force`, this is only a request, which a function may catch.

        Args:
            reason: A note for the execution's history.
            force: Also ends a function that is stalled or ignores the request.
            final: Lets the execution and its descendants make only shielded calls, and compensates even if the code
                catches the cancellation and returns. Unlike `force`, it lets shielded clean-up run.

        Raises:
            Conflict: The execution has ended in another way.
        """
        if final:
            await self._link.require("cancel_final")
        await self._write(pb.CancelExecutionRequest(execution_id=self.id, reason=reason, force=force, final=final))

    async def compensations(self) -> list[RemainingCompensation]:
        """Returns the first 1,000 compensations that have failed or did not run."""
        response = await self._link.call(pb.GetExecutionRequest(execution_id=self.id, compensations=True))
        return [RemainingCompensation._of(c) for c in response.compensations]

    async def compensate(
        self,
        reason: str = "",
        *,
        run: Iterable[int] | EllipsisType = ...,
        dismiss: Iterable[int] | EllipsisType = ...,
        build: str = "",
        discard_earlier_rounds: bool = False,
    ) -> int:
        """Runs or dismisses compensations that have failed or did not run, and returns the number that will run.

        Name them by the numbers that `compensations` returns. All others stay listed. Without `run` and `dismiss`,
        all compensations run, even if their work is still valid.

        Args:
            reason: A note for the execution's history.
            run: The compensations to run. A failed one keeps its idempotency key. The execution must have ended.
            dismiss: The compensations to delete permanently, without running them.
            build: A build to run the compensations on, instead of the execution's build.
            discard_earlier_rounds: Permanently deletes the compensations from before `continue_with` or a rerun with
                new input, and runs the others. It is refused if one is in doubt. Prefer `run` and `dismiss`.

        Raises:
            ValueError: `run` and `dismiss` name no compensation, or are combined with `discard_earlier_rounds`.
            Conflict: The execution is running or has no such compensation, or the build does not declare one.
        """
        request: Message = pb.CompensateExecutionRequest(
            execution_id=self.id, reason=reason, build=build, discard_earlier_rounds=discard_earlier_rounds
        )
        if run is not ... or dismiss is not ...:
            if discard_earlier_rounds:
                raise ValueError("discard_earlier_rounds: cannot be combined with run or dismiss")
            request = selection_request(self.id, reason, build, run, dismiss)
            await self._link.require("compensation_selection")
        if build:
            await self._link.require("builds")
        if discard_earlier_rounds:  # An older cluster would ignore the field, and undo those rounds.
            await self._link.require("repairs")
        response = await self._write(request)
        if response.warning:
            log.warning("execution %s: %s", self.id, response.warning)
        return int(response.compensations)

    async def terminate(self, reason: str = "", *, failure_workflow: bool = False) -> None:
        """Ends the execution and its children immediately, without compensation.

        Args:
            reason: A note for the execution's history.
            failure_workflow: Whether to start the definition's failure workflow.

        Raises:
            Conflict: The execution has completed.
        """
        await self._write(
            pb.TerminateExecutionRequest(execution_id=self.id, reason=reason, trigger_failure_workflow=failure_workflow)
        )

    async def pause(self, reason: str = "") -> None:
        """Stops the execution from starting tasks. Running tasks finish.

        Args:
            reason: A note for the execution's history.
        """
        await self._write(pb.PauseExecutionRequest(execution_id=self.id, reason=reason))

    async def resume(self, reason: str = "") -> None:
        """Resumes a paused execution.

        Args:
            reason: A note for the execution's history.

        Raises:
            Conflict: The execution is not paused.
        """
        await self._write(pb.ResumeExecutionRequest(execution_id=self.id, reason=reason))

    async def restart(
        self,
        reason: str = "",
        *,
        latest: bool = False,
        confirm: str = "",
        require_confirmation: bool = False,
        build: str = "",
    ) -> None:
        """Runs a finished execution again from its start, with the same id and input.

        Args:
            reason: A note for the execution's history.
            latest: Whether to use the latest version instead of the execution's own.
            confirm: The digest from `plan_restart`, as in `retry`.
            require_confirmation: As in `retry`.
            build: A build to move the execution to, without a replay check.

        Raises:
            Conflict: The execution is running.
        """
        await self._repair(pb.RestartExecutionRequest(latest=latest), reason, confirm, require_confirmation, build)

    async def plan_restart(self, *, latest: bool = False, build: str = "") -> RepairPlan:
        """Returns the plan of `restart` with the same options, and changes nothing."""
        return await self._plan(pb.RestartExecutionRequest(latest=latest), build)

    async def retry(
        self,
        reason: str = "",
        *,
        resume_children: bool = False,
        calls: str | Iterable[str] = (),
        steps: str | Iterable[str] = (),
        confirm: str = "",
        require_confirmation: bool = False,
        build: str = "",
    ) -> None:
        """Runs stalled or failed calls again with their idempotency keys, and keeps the completed ones.

        A forward-only execution must be open, and takes only a reason; see `retry_stalled`. Any other execution must
        have ended.

        Args:
            reason: A note for the execution's history.
            resume_children: Whether to retry inside failed children instead of starting new ones.
            calls: The reference names of further failed calls, whose errors the function has caught.
            steps: Like calls, but selects all failed calls with these names.
            confirm: The digest of the plan that you accept, from `plan_retry` or from the `plan` of a `Conflict`.
            require_confirmation: Whether to reject every unconfirmed plan that may repeat an effect or pass an error
                handler. Otherwise some of these plans proceed with a logged warning, unless the function is strict.
            build: A build to move the execution to, without a replay check.

        Raises:
            Conflict: The plan needs confirmation or has changed. The error's `plan` is the current one.
            ClusterError: The execution has the wrong status or nothing to retry, or a retry would be unsafe.
        """
        await self._repair(retry_request(resume_children, calls, steps), reason, confirm, require_confirmation, build)

    async def retry_stalled(self, *, reason: str = "") -> list[WaitReason]:
        """Continues the stalled work of an open forward-only execution and of its descendants, like `retry`.

        Returns:
            The first 100 calls that the retry skips, because they need `resolve`.
        """
        response = await self._repair(retry_request(False, (), ()), reason, "", False, "")
        return [WaitReason._of(call) for call in response.skipped]

    async def resolve(
        self,
        call: str,
        *,
        result: Any = ...,
        error: str | None = None,
        again: bool = False,
        happened: bool = False,
        not_happened: bool = False,
        new_work: bool = False,
        abandon: bool = False,
        confirmed: bool = False,
        reason: str = "",
    ) -> None:
        """Applies exactly one action to a call of a forward-only execution. `why` lists the actions that apply.

        Args:
            call: `Remedy.call_id`, or the reference name of a call in the current round.
            result: Completes a waiting call with this value, without running it.
            error: Fails a waiting call with this message. An empty message delivers the call's last error.
            again: Runs a waiting call again with its idempotency key.
            happened: Records that a call with an unknown outcome has had its effect.
            not_happened: Records that such a call, or a waiting step, has had no effect. The code may then correct the
                step's arguments. For a completed step of a failed child with a key, the next call runs the step again.
            new_work: Runs a call although an equal call of an earlier round has had its effect.
            abandon: Ends a step's running attempt as if its worker were lost. A retry has the same idempotency key.
            confirmed: Confirms not_happened. It is required if the step has completed.
            reason: A note for the execution's history.

        Raises:
            ValueError: No action or more than one is set, or confirmed is set without not_happened.
            Conflict: The action does not apply to the call. Only abandon applies while a worker runs it.
        """
        flags = {"again": again, "happened": happened, "not_happened": not_happened, "new_work": new_work}
        request = resolve_request(result, error, confirmed, **flags, abandon=abandon)
        request.execution_id, request.call, request.reason = self.id, call, reason
        await self._link.require("stall_exits" if abandon or confirmed else "forward_only")
        log_resolution(self.id, await self._write(request), self._link.settings.namespace)

    async def plan_retry(
        self,
        *,
        resume_children: bool = False,
        calls: str | Iterable[str] = (),
        steps: str | Iterable[str] = (),
        build: str = "",
    ) -> RepairPlan:
        """Returns the plan of `retry` with the same options, and changes nothing."""
        return await self._plan(retry_request(resume_children, calls, steps), build)

    async def rerun(
        self,
        reason: str = "",
        *,
        from_task: str = "",
        task_input: Any = None,
        input: Any = None,
        result: Any = ...,
        discard_messages: bool = False,
        confirm: str = "",
        require_confirmation: bool = False,
        build: str = "",
        all_later: bool = False,
    ) -> None:
        """Runs a finished execution again from one of its tasks, and repeats the later tasks.

        In a function, other batch items and independent branches usually keep their results. `plan_rerun` lists the
        repeated calls.

        Args:
            reason: A note for the execution's history.
            from_task: The id or reference name of the task. The default is the start of the execution.
            task_input: A new input for that task. None keeps the current one.
            input: A new input for the execution. None keeps the current one.
            result: In a function, the call from_task completes with this value instead of running again.
            discard_messages: Whether to discard the signals and requests that the discarded calls have received,
                instead of delivering them again.
            confirm: The digest from `plan_rerun`, as in `retry`.
            require_confirmation: As in `retry`.
            build: A build to move the execution to, without a replay check.
            all_later: Whether to repeat every call that a function made after the result of from_task, including
                those of other batch items and branches.

        Raises:
            Conflict: The execution is running.
        """
        request = await self._rerun_request(from_task, task_input, input, result, discard_messages, all_later)
        await self._repair(request, reason, confirm, require_confirmation, build)

    async def plan_rerun(
        self,
        *,
        from_task: str = "",
        task_input: Any = None,
        input: Any = None,
        result: Any = ...,
        discard_messages: bool = False,
        build: str = "",
        all_later: bool = False,
    ) -> RepairPlan:
        """Returns the plan of `rerun` with the same options, and changes nothing."""
        return await self._plan(
            await self._rerun_request(from_task, task_input, input, result, discard_messages, all_later), build
        )

    async def _rerun_request(
        self, from_task: str, task_input: Any, input: Any, result: Any, discard: bool, all_later: bool
    ) -> Repair:
        if all_later:
            await self._link.require("rerun_all_later")
        if from_task:
            from_task = next((task.id for task in reversed(await self.tasks()) if task.ref == from_task), from_task)
        request = pb.RerunExecutionRequest(task_id=from_task, discard_messages=discard, all_later=all_later)
        request.task_input, request.workflow_input = optional(task_input), optional(input)
        if result is not ...:
            await self._link.require("rerun_result")
            request.result = encode_signal(result)
        return request

    async def skip(self, ref: str, *, input: Any = None, output: Any = None, reason: str = "") -> None:
        """Skips a step of a JSON workflow that the execution has not reached yet.

        Args:
            ref: The reference name of the step.
            input: The input to record for the skipped task.
            output: The output to record for the skipped task.
            reason: A note for the execution's history.

        Raises:
            Conflict: The execution is not running, lacks the step, or has reached it.
        """
        await self._write(
            pb.SkipExecutionRequest(
                execution_id=self.id, ref=ref, input=optional(input), output=optional(output), reason=reason
            )
        )

    async def jump(self, ref: str, *, input: Any = None, reason: str = "") -> None:
        """Continues a JSON workflow at a later step.

        Args:
            ref: The reference name of a top-level step.
            input: The step's input. The default is that of the definition.
            reason: A note for the execution's history.

        Raises:
            Conflict: The execution is not running, lacks the step, or has reached it.
        """
        await self._write(pb.JumpExecutionRequest(execution_id=self.id, ref=ref, input=optional(input), reason=reason))

    async def upgrade(
        self,
        version: int = 0,
        *,
        input: Any = None,
        outputs: Any = None,
        reason: str = "",
        confirm: str = "",
        require_confirmation: bool = False,
        build: str = "",
    ) -> None:
        """Moves an open execution to another version of its definition.

        Args:
            version: The new version. 0 selects the highest, or keeps the version if build is set.
            input: A new input for the execution. None keeps the current one.
            outputs: The results of the new steps that the execution skips, by reference name.
            reason: A note for the execution's history.
            confirm: The digest from `plan_upgrade`, as in `retry`.
            require_confirmation: As in `retry`.
            build: A build to move the execution to, without a replay check.

        Raises:
            Conflict: The execution has ended, or the versions are incompatible.
        """
        request = pb.UpgradeExecutionRequest(version=version, input=optional(input), output=optional(outputs))
        await self._repair(request, reason, confirm, require_confirmation, build)

    async def plan_upgrade(
        self, version: int = 0, *, input: Any = None, outputs: Any = None, build: str = ""
    ) -> RepairPlan:
        """Returns the plan of `upgrade` with the same options, and changes nothing."""
        request = pb.UpgradeExecutionRequest(version=version, input=optional(input), output=optional(outputs))
        return await self._plan(request, build)

    async def set_variables(self, variables: Mapping[str, Any], *, append: bool = False, reason: str = "") -> None:
        """Sets top-level variables.

        Args:
            variables: JSON values by name.
            append: Whether to extend lists instead of replacing them.
            reason: A note for the execution's history.

        Raises:
            Conflict: The execution has ended.
        """
        await self._write(
            pb.SetExecutionVariablesRequest(
                execution_id=self.id, variables=encode_object(dict(variables)), append=append, reason=reason
            )
        )

    async def reset_callbacks(self, reason: str = "") -> None:
        """Makes delayed tasks ready now. It also retries a stalled function, and ends the delay of a start.

        Args:
            reason: A note for the execution's history.

        Raises:
            Conflict: The execution has ended.
        """
        await self._write(pb.ResetExecutionCallbacksRequest(execution_id=self.id, reason=reason))

    async def retry_now(self, reason: str = "") -> None:
        """Ends the retry delays of steps, and of a stalled function. Other delays continue.

        Args:
            reason: A note for the execution's history.

        Raises:
            Conflict: The execution has ended.
        """
        await self._write(pb.ResetExecutionCallbacksRequest(execution_id=self.id, retries_only=True, reason=reason))

    async def decide(self) -> None:
        """Evaluates the execution. It exists only for compatibility with Conductor."""
        await self._write(pb.DecideExecutionRequest(execution_id=self.id))

    async def delete(self, *, force: bool = False, tree: bool = False) -> None:
        """Deletes a finished execution and its tasks.

        Args:
            force: Whether to terminate a running execution first.
            tree: Whether to delete its descendants too.

        Raises:
            Conflict: The execution is running, and force is false.
        """
        request = pb.DeleteExecutionTreeRequest if tree else pb.DeleteExecutionRequest
        await self._write(request(execution_id=self.id, force=force))

    async def message(self, body: Any) -> str:
        """Sends an object to the PULL_WORKFLOW_MESSAGES tasks of a JSON workflow, and returns the message id.

        Args:
            body: A JSON object.

        Raises:
            Conflict: The execution has ended.
            Overloaded: The execution has 1,000 unread messages, or 4 MiB of them.
        """
        return str((await self._write(pb.PushMessageRequest(execution_id=self.id, body=optional(body)))).message_id)

    async def update_task(
        self,
        ref: str,
        status: Literal["COMPLETED", "FAILED", "FAILED_WITH_TERMINAL_ERROR"] = "COMPLETED",
        *,
        output: Any = None,
        reason: str = "",
    ) -> None:
        """Completes or fails the open task with this reference name, such as a HUMAN task, without a lease.

        Args:
            ref: The reference name of the task.
            status: The new status. "FAILED" allows a retry.
            output: The task's output.
            reason: The reason for a failure.

        Raises:
            Conflict: The task has already ended.
        """
        text = "" if output is None else encode(output, wrap_all=False)
        request = UpdateTaskRequest(execution_id=self.id, ref=ref, status=status, output=text, reason=reason)
        if (await self._write(request)).ignored:
            raise cluster_error("conflict", f"task {ref} has already ended")

    async def _repair(self, request: Repair, reason: str, confirm: str, require_confirmation: bool, build: str) -> Any:
        request.build = build
        request.execution_id, request.reason = self.id, reason
        request.confirm, request.require_confirmation = confirm, require_confirmation
        response = await send_repair(self._link, request)
        self._position = response.position or self._position
        return response

    async def _plan(self, request: Repair, build: str) -> RepairPlan:
        request.build = build
        request.execution_id, request.dry_run = self.id, True
        return RepairPlan._of((await send_repair(self._link, request)).plan)

    async def _write(self, request: Message) -> Any:
        """Remembers the position, so that a lagging node cannot report the end that preceded a retry or a rerun."""
        response = await self._link.call(request)
        self._position = response.position or self._position
        return response

    def _failure(self, end: pb.Execution | pb.SessionEnded) -> ExecutionFailed:
        kind, message, data = error_details(end.output)
        failure = ExecutionFailed(self.id, status_name(end.status), end.reason, kind, data, message)
        failure.remaining_effects = remaining_effects(end.output)
        return failure

    def _outcome(self, end: pb.Execution | pb.SessionEnded) -> T:
        if end.status != pb.Execution.COMPLETED:
            raise self._failure(end)
        try:
            value: T = self._result.decode(end.output)
        except PayloadError as error:
            raise PayloadError(f"output of execution {self.id}: {error}") from None
        return value

    def _waiter(self, timeout: Duration | None) -> Waiter:
        return Waiter(self._link, self.id, self._position, timeout)


def warn_of_ignored_input(execution_id: str) -> None:
    log.warning("execution %s: the input was ignored, because its key was first used with another input", execution_id)


def _changes(message: pb.WatchExecutionResponse, seen: dict[str, int]) -> Iterator[Change]:
    """Yields the news in a message. seen has the last status of each task, and of the execution under ""."""
    if message.HasField("execution") and not message.changes and seen.get("") != message.execution.status:
        seen[""] = message.execution.status
        yield Change("state", status_name(message.execution.status), reason=message.execution.reason)
    for task in message.tasks:
        if seen.get(task.id) != task.status:
            seen[task.id] = task.status
            yield Change("state", "", task.id, task.ref, task_status_name(task.status), task.reason)
    for c in message.changes:
        if c.status:
            seen[""] = c.status
        if c.task_id:
            seen[c.task_id] = c.task_status
        task_status = task_status_name(c.task_status)
        yield Change(c.kind, status_name(c.status), c.task_id, c.ref, task_status, c.reason, time_of(c, "time"))
    if message.ended and not message.HasField("execution") and not message.changes:
        yield Change("execution_deleted")


class Execution(Generic[T]):
    """The handle of an execution whose result has the type T. It is safe for concurrent use.

    Every method may raise a `ClusterError`, such as `NotFound` if the execution does not exist.
    """

    def __init__(self, handle: AsyncExecution[T]) -> None:
        self._async = handle
        self.id = handle.id
        self.existing = handle.existing
        """Whether the start returned an execution that already had the execution key."""

    def __repr__(self) -> str:
        return f"<pawl.Execution {self.id}>"

    def result(self, timeout: Duration | None = None) -> T:
        """Waits until the execution ends, also across failovers, and returns its result.

        Args:
            timeout: The longest wait, in seconds or as a timedelta. By default, there is no limit.

        Raises:
            ExecutionFailed: The execution has failed, timed out or been terminated.
            TimeoutError: The timeout has passed. The execution continues. If it is stalled, the message and the
                attribute `stall_reason` give the reason. Otherwise that attribute is empty.
            PayloadError: The result does not fit its type.
        """
        return run_to_end(self._async.result(timeout))

    @overload
    def signal(self, name: SignalType[Payload], payload: Payload, *, key: str = "") -> None: ...
    @overload
    def signal(self, name: str, payload: Any = ..., *, key: str = "") -> None: ...
    def signal(self, name: Any, payload: Any = ..., *, key: str = "") -> None:
        """Sends a signal to a function, which keeps it until it waits. In a JSON workflow, it ends that WAIT task.

        Args:
            name: A `Signal`, or the name of one.
            payload: A JSON value. The default is an empty object.
            key: A deduplication key. The execution ignores a signal that repeats the name and key of a recent one.

        Raises:
            PayloadError: The payload is not JSON, or does not fit the type of the `Signal`.
            Conflict: The execution has ended, or no WAIT task is open.
            Overloaded: The execution has 1,000 unread signals, or 4 MiB of them.
        """
        run_to_end(self._async.signal(name, payload, key=key))

    wait_for = blocking(AsyncExecution.wait_for)
    info = blocking(AsyncExecution.info)
    state = blocking(AsyncExecution.state)
    wait_for_state = blocking(AsyncExecution.wait_for_state)
    tasks = blocking(AsyncExecution.tasks)
    record = blocking(AsyncExecution.record)
    why = blocking(AsyncExecution.why)
    stream = iterating(AsyncExecution.stream)
    watch = iterating(AsyncExecution.watch)
    cancel = blocking(AsyncExecution.cancel)
    compensations = blocking(AsyncExecution.compensations)
    compensate = blocking(AsyncExecution.compensate)
    terminate = blocking(AsyncExecution.terminate)
    pause = blocking(AsyncExecution.pause)
    resume = blocking(AsyncExecution.resume)
    restart = blocking(AsyncExecution.restart)
    retry = blocking(AsyncExecution.retry)
    retry_stalled = blocking(AsyncExecution.retry_stalled)
    resolve = blocking(AsyncExecution.resolve)
    rerun = blocking(AsyncExecution.rerun)
    plan_restart = blocking(AsyncExecution.plan_restart)
    plan_retry = blocking(AsyncExecution.plan_retry)
    plan_rerun = blocking(AsyncExecution.plan_rerun)
    plan_upgrade = blocking(AsyncExecution.plan_upgrade)
    skip = blocking(AsyncExecution.skip)
    jump = blocking(AsyncExecution.jump)
    upgrade = blocking(AsyncExecution.upgrade)
    set_variables = blocking(AsyncExecution.set_variables)
    reset_callbacks = blocking(AsyncExecution.reset_callbacks)
    retry_now = blocking(AsyncExecution.retry_now)
    decide = blocking(AsyncExecution.decide)
    delete = blocking(AsyncExecution.delete)
    message = blocking(AsyncExecution.message)
    update_task = blocking(AsyncExecution.update_task)
