from google.protobuf import timestamp_pb2 as _timestamp_pb2
from pawl.api.v1 import call_pb2 as _call_pb2
from pawl.api.v1 import common_pb2 as _common_pb2
from pawl.api.v1 import function_pb2 as _function_pb2
from pawl.api.v1 import stream_pb2 as _stream_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Iterable as _Iterable, Mapping as _Mapping, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class Task(_message.Message):
    __slots__ = ("id", "execution_id", "serial", "ref", "name", "type", "kind", "status", "seq", "retry", "iteration", "retried_of", "retried", "executed", "scheduled", "started", "ended", "updated", "input", "output", "reason", "worker", "lease", "done_lease", "unfenced", "queue", "child_id", "polls", "start_delay_seconds", "callback_seconds", "due", "within", "step", "after", "entry", "suspended", "compensation", "changed_arguments", "checkpoint", "progressed", "branch", "key", "parked", "may_repeat")
    class Status(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        STATUS_UNSPECIFIED: _ClassVar[Task.Status]
        SCHEDULED: _ClassVar[Task.Status]
        IN_PROGRESS: _ClassVar[Task.Status]
        COMPLETED: _ClassVar[Task.Status]
        COMPLETED_WITH_ERRORS: _ClassVar[Task.Status]
        SKIPPED: _ClassVar[Task.Status]
        FAILED: _ClassVar[Task.Status]
        FAILED_WITH_TERMINAL_ERROR: _ClassVar[Task.Status]
        TIMED_OUT: _ClassVar[Task.Status]
        CANCELED: _ClassVar[Task.Status]
    STATUS_UNSPECIFIED: Task.Status
    SCHEDULED: Task.Status
    IN_PROGRESS: Task.Status
    COMPLETED: Task.Status
    COMPLETED_WITH_ERRORS: Task.Status
    SKIPPED: Task.Status
    FAILED: Task.Status
    FAILED_WITH_TERMINAL_ERROR: Task.Status
    TIMED_OUT: Task.Status
    CANCELED: Task.Status
    ID_FIELD_NUMBER: _ClassVar[int]
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    SERIAL_FIELD_NUMBER: _ClassVar[int]
    REF_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    TYPE_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    SEQ_FIELD_NUMBER: _ClassVar[int]
    RETRY_FIELD_NUMBER: _ClassVar[int]
    ITERATION_FIELD_NUMBER: _ClassVar[int]
    RETRIED_OF_FIELD_NUMBER: _ClassVar[int]
    RETRIED_FIELD_NUMBER: _ClassVar[int]
    EXECUTED_FIELD_NUMBER: _ClassVar[int]
    SCHEDULED_FIELD_NUMBER: _ClassVar[int]
    STARTED_FIELD_NUMBER: _ClassVar[int]
    ENDED_FIELD_NUMBER: _ClassVar[int]
    UPDATED_FIELD_NUMBER: _ClassVar[int]
    INPUT_FIELD_NUMBER: _ClassVar[int]
    OUTPUT_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    WORKER_FIELD_NUMBER: _ClassVar[int]
    LEASE_FIELD_NUMBER: _ClassVar[int]
    DONE_LEASE_FIELD_NUMBER: _ClassVar[int]
    UNFENCED_FIELD_NUMBER: _ClassVar[int]
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    CHILD_ID_FIELD_NUMBER: _ClassVar[int]
    POLLS_FIELD_NUMBER: _ClassVar[int]
    START_DELAY_SECONDS_FIELD_NUMBER: _ClassVar[int]
    CALLBACK_SECONDS_FIELD_NUMBER: _ClassVar[int]
    DUE_FIELD_NUMBER: _ClassVar[int]
    WITHIN_FIELD_NUMBER: _ClassVar[int]
    STEP_FIELD_NUMBER: _ClassVar[int]
    AFTER_FIELD_NUMBER: _ClassVar[int]
    ENTRY_FIELD_NUMBER: _ClassVar[int]
    SUSPENDED_FIELD_NUMBER: _ClassVar[int]
    COMPENSATION_FIELD_NUMBER: _ClassVar[int]
    CHANGED_ARGUMENTS_FIELD_NUMBER: _ClassVar[int]
    CHECKPOINT_FIELD_NUMBER: _ClassVar[int]
    PROGRESSED_FIELD_NUMBER: _ClassVar[int]
    BRANCH_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    PARKED_FIELD_NUMBER: _ClassVar[int]
    MAY_REPEAT_FIELD_NUMBER: _ClassVar[int]
    id: str
    execution_id: str
    serial: int
    ref: str
    name: str
    type: str
    kind: str
    status: Task.Status
    seq: int
    retry: int
    iteration: int
    retried_of: str
    retried: bool
    executed: bool
    scheduled: _timestamp_pb2.Timestamp
    started: _timestamp_pb2.Timestamp
    ended: _timestamp_pb2.Timestamp
    updated: _timestamp_pb2.Timestamp
    input: str
    output: str
    reason: str
    worker: str
    lease: int
    done_lease: int
    unfenced: bool
    queue: str
    child_id: str
    polls: int
    start_delay_seconds: int
    callback_seconds: int
    due: _timestamp_pb2.Timestamp
    within: int
    step: str
    after: int
    entry: int
    suspended: bool
    compensation: bool
    changed_arguments: bool
    checkpoint: str
    progressed: _timestamp_pb2.Timestamp
    branch: _containers.RepeatedCompositeFieldContainer[_call_pb2.BranchLevel]
    key: str
    parked: bool
    may_repeat: str
    def __init__(self, id: _Optional[str] = ..., execution_id: _Optional[str] = ..., serial: _Optional[int] = ..., ref: _Optional[str] = ..., name: _Optional[str] = ..., type: _Optional[str] = ..., kind: _Optional[str] = ..., status: _Optional[_Union[Task.Status, str]] = ..., seq: _Optional[int] = ..., retry: _Optional[int] = ..., iteration: _Optional[int] = ..., retried_of: _Optional[str] = ..., retried: bool = ..., executed: bool = ..., scheduled: _Optional[_Union[_timestamp_pb2.Timestamp, _Mapping]] = ..., started: _Optional[_Union[_timestamp_pb2.Timestamp, _Mapping]] = ..., ended: _Optional[_Union[_timestamp_pb2.Timestamp, _Mapping]] = ..., updated: _Optional[_Union[_timestamp_pb2.Timestamp, _Mapping]] = ..., input: _Optional[str] = ..., output: _Optional[str] = ..., reason: _Optional[str] = ..., worker: _Optional[str] = ..., lease: _Optional[int] = ..., done_lease: _Optional[int] = ..., unfenced: bool = ..., queue: _Optional[str] = ..., child_id: _Optional[str] = ..., polls: _Optional[int] = ..., start_delay_seconds: _Optional[int] = ..., callback_seconds: _Optional[int] = ..., due: _Optional[_Union[_timestamp_pb2.Timestamp, _Mapping]] = ..., within: _Optional[int] = ..., step: _Optional[str] = ..., after: _Optional[int] = ..., entry: _Optional[int] = ..., suspended: bool = ..., compensation: bool = ..., changed_arguments: bool = ..., checkpoint: _Optional[str] = ..., progressed: _Optional[_Union[_timestamp_pb2.Timestamp, _Mapping]] = ..., branch: _Optional[_Iterable[_Union[_call_pb2.BranchLevel, _Mapping]]] = ..., key: _Optional[str] = ..., parked: bool = ..., may_repeat: _Optional[str] = ...) -> None: ...

class LeasedTask(_message.Message):
    __slots__ = ("task_id", "execution_id", "lease", "queue", "type", "ref", "definition", "retry", "iteration", "priority", "correlation", "input", "scheduled", "response_millis", "runtime_metadata", "idempotency_key", "replay", "step", "traceparent", "tracestate", "value_seed", "compensated_key", "checkpoint", "context", "entity_state", "inline", "rules", "field_origins")
    class RuntimeMetadataEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    class ContextEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    TASK_ID_FIELD_NUMBER: _ClassVar[int]
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    LEASE_FIELD_NUMBER: _ClassVar[int]
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    TYPE_FIELD_NUMBER: _ClassVar[int]
    REF_FIELD_NUMBER: _ClassVar[int]
    DEFINITION_FIELD_NUMBER: _ClassVar[int]
    RETRY_FIELD_NUMBER: _ClassVar[int]
    ITERATION_FIELD_NUMBER: _ClassVar[int]
    PRIORITY_FIELD_NUMBER: _ClassVar[int]
    CORRELATION_FIELD_NUMBER: _ClassVar[int]
    INPUT_FIELD_NUMBER: _ClassVar[int]
    SCHEDULED_FIELD_NUMBER: _ClassVar[int]
    RESPONSE_MILLIS_FIELD_NUMBER: _ClassVar[int]
    RUNTIME_METADATA_FIELD_NUMBER: _ClassVar[int]
    IDEMPOTENCY_KEY_FIELD_NUMBER: _ClassVar[int]
    REPLAY_FIELD_NUMBER: _ClassVar[int]
    STEP_FIELD_NUMBER: _ClassVar[int]
    TRACEPARENT_FIELD_NUMBER: _ClassVar[int]
    TRACESTATE_FIELD_NUMBER: _ClassVar[int]
    VALUE_SEED_FIELD_NUMBER: _ClassVar[int]
    COMPENSATED_KEY_FIELD_NUMBER: _ClassVar[int]
    CHECKPOINT_FIELD_NUMBER: _ClassVar[int]
    CONTEXT_FIELD_NUMBER: _ClassVar[int]
    ENTITY_STATE_FIELD_NUMBER: _ClassVar[int]
    INLINE_FIELD_NUMBER: _ClassVar[int]
    RULES_FIELD_NUMBER: _ClassVar[int]
    FIELD_ORIGINS_FIELD_NUMBER: _ClassVar[int]
    task_id: str
    execution_id: str
    lease: int
    queue: str
    type: str
    ref: str
    definition: str
    retry: int
    iteration: int
    priority: int
    correlation: str
    input: str
    scheduled: _timestamp_pb2.Timestamp
    response_millis: int
    runtime_metadata: _containers.ScalarMap[str, str]
    idempotency_key: str
    replay: bool
    step: bool
    traceparent: str
    tracestate: str
    value_seed: bytes
    compensated_key: str
    checkpoint: str
    context: _containers.ScalarMap[str, str]
    entity_state: str
    inline: bool
    rules: _function_pb2.FunctionRules
    field_origins: str
    def __init__(self, task_id: _Optional[str] = ..., execution_id: _Optional[str] = ..., lease: _Optional[int] = ..., queue: _Optional[str] = ..., type: _Optional[str] = ..., ref: _Optional[str] = ..., definition: _Optional[str] = ..., retry: _Optional[int] = ..., iteration: _Optional[int] = ..., priority: _Optional[int] = ..., correlation: _Optional[str] = ..., input: _Optional[str] = ..., scheduled: _Optional[_Union[_timestamp_pb2.Timestamp, _Mapping]] = ..., response_millis: _Optional[int] = ..., runtime_metadata: _Optional[_Mapping[str, str]] = ..., idempotency_key: _Optional[str] = ..., replay: bool = ..., step: bool = ..., traceparent: _Optional[str] = ..., tracestate: _Optional[str] = ..., value_seed: _Optional[bytes] = ..., compensated_key: _Optional[str] = ..., checkpoint: _Optional[str] = ..., context: _Optional[_Mapping[str, str]] = ..., entity_state: _Optional[str] = ..., inline: bool = ..., rules: _Optional[_Union[_function_pb2.FunctionRules, str]] = ..., field_origins: _Optional[str] = ...) -> None: ...

class IssueCallbackRequest(_message.Message):
    __slots__ = ("task_id", "lease", "ref", "id")
    TASK_ID_FIELD_NUMBER: _ClassVar[int]
    LEASE_FIELD_NUMBER: _ClassVar[int]
    REF_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    task_id: str
    lease: int
    ref: str
    id: str
    def __init__(self, task_id: _Optional[str] = ..., lease: _Optional[int] = ..., ref: _Optional[str] = ..., id: _Optional[str] = ...) -> None: ...

class IssueCallbackResponse(_message.Message):
    __slots__ = ("url", "position")
    URL_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    url: str
    position: str
    def __init__(self, url: _Optional[str] = ..., position: _Optional[str] = ...) -> None: ...

class GetTaskRequest(_message.Message):
    __slots__ = ("task_id", "read")
    TASK_ID_FIELD_NUMBER: _ClassVar[int]
    READ_FIELD_NUMBER: _ClassVar[int]
    task_id: str
    read: _common_pb2.Read
    def __init__(self, task_id: _Optional[str] = ..., read: _Optional[_Union[_common_pb2.Read, _Mapping]] = ...) -> None: ...

class GetTaskResponse(_message.Message):
    __slots__ = ("task", "position")
    TASK_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    task: Task
    position: str
    def __init__(self, task: _Optional[_Union[Task, _Mapping]] = ..., position: _Optional[str] = ...) -> None: ...

class TaskLogsRequest(_message.Message):
    __slots__ = ("task_id", "read")
    TASK_ID_FIELD_NUMBER: _ClassVar[int]
    READ_FIELD_NUMBER: _ClassVar[int]
    task_id: str
    read: _common_pb2.Read
    def __init__(self, task_id: _Optional[str] = ..., read: _Optional[_Union[_common_pb2.Read, _Mapping]] = ...) -> None: ...

class TaskLogsResponse(_message.Message):
    __slots__ = ("lines", "position")
    LINES_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    lines: _containers.RepeatedCompositeFieldContainer[LogLine]
    position: str
    def __init__(self, lines: _Optional[_Iterable[_Union[LogLine, _Mapping]]] = ..., position: _Optional[str] = ...) -> None: ...

class LogLine(_message.Message):
    __slots__ = ("time", "text")
    TIME_FIELD_NUMBER: _ClassVar[int]
    TEXT_FIELD_NUMBER: _ClassVar[int]
    time: _timestamp_pb2.Timestamp
    text: str
    def __init__(self, time: _Optional[_Union[_timestamp_pb2.Timestamp, _Mapping]] = ..., text: _Optional[str] = ...) -> None: ...

class ListTasksRequest(_message.Message):
    __slots__ = ("query", "text", "sort", "cursor", "limit", "count", "read", "search", "time_zone")
    QUERY_FIELD_NUMBER: _ClassVar[int]
    TEXT_FIELD_NUMBER: _ClassVar[int]
    SORT_FIELD_NUMBER: _ClassVar[int]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    READ_FIELD_NUMBER: _ClassVar[int]
    SEARCH_FIELD_NUMBER: _ClassVar[int]
    TIME_ZONE_FIELD_NUMBER: _ClassVar[int]
    query: str
    text: str
    sort: str
    cursor: str
    limit: int
    count: bool
    read: _common_pb2.Read
    search: str
    time_zone: str
    def __init__(self, query: _Optional[str] = ..., text: _Optional[str] = ..., sort: _Optional[str] = ..., cursor: _Optional[str] = ..., limit: _Optional[int] = ..., count: bool = ..., read: _Optional[_Union[_common_pb2.Read, _Mapping]] = ..., search: _Optional[str] = ..., time_zone: _Optional[str] = ...) -> None: ...

class ListTasksResponse(_message.Message):
    __slots__ = ("tasks", "next", "total", "position", "partial", "search_mode")
    TASKS_FIELD_NUMBER: _ClassVar[int]
    NEXT_FIELD_NUMBER: _ClassVar[int]
    TOTAL_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    PARTIAL_FIELD_NUMBER: _ClassVar[int]
    SEARCH_MODE_FIELD_NUMBER: _ClassVar[int]
    tasks: _containers.RepeatedCompositeFieldContainer[FoundTask]
    next: str
    total: int
    position: str
    partial: bool
    search_mode: str
    def __init__(self, tasks: _Optional[_Iterable[_Union[FoundTask, _Mapping]]] = ..., next: _Optional[str] = ..., total: _Optional[int] = ..., position: _Optional[str] = ..., partial: bool = ..., search_mode: _Optional[str] = ...) -> None: ...

class FoundTask(_message.Message):
    __slots__ = ("task", "definition", "correlation", "priority")
    TASK_FIELD_NUMBER: _ClassVar[int]
    DEFINITION_FIELD_NUMBER: _ClassVar[int]
    CORRELATION_FIELD_NUMBER: _ClassVar[int]
    PRIORITY_FIELD_NUMBER: _ClassVar[int]
    task: Task
    definition: str
    correlation: str
    priority: int
    def __init__(self, task: _Optional[_Union[Task, _Mapping]] = ..., definition: _Optional[str] = ..., correlation: _Optional[str] = ..., priority: _Optional[int] = ...) -> None: ...

class CompleteTaskRequest(_message.Message):
    __slots__ = ("task_id", "lease", "output", "worker", "request_id")
    TASK_ID_FIELD_NUMBER: _ClassVar[int]
    LEASE_FIELD_NUMBER: _ClassVar[int]
    OUTPUT_FIELD_NUMBER: _ClassVar[int]
    WORKER_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    task_id: str
    lease: int
    output: str
    worker: str
    request_id: str
    def __init__(self, task_id: _Optional[str] = ..., lease: _Optional[int] = ..., output: _Optional[str] = ..., worker: _Optional[str] = ..., request_id: _Optional[str] = ...) -> None: ...

class CompleteTaskResponse(_message.Message):
    __slots__ = ("position",)
    POSITION_FIELD_NUMBER: _ClassVar[int]
    position: str
    def __init__(self, position: _Optional[str] = ...) -> None: ...

class FailTaskRequest(_message.Message):
    __slots__ = ("task_id", "lease", "reason", "terminal", "output", "worker", "request_id", "retry_after_millis", "code_mismatch", "unusable_result")
    TASK_ID_FIELD_NUMBER: _ClassVar[int]
    LEASE_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    TERMINAL_FIELD_NUMBER: _ClassVar[int]
    OUTPUT_FIELD_NUMBER: _ClassVar[int]
    WORKER_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    RETRY_AFTER_MILLIS_FIELD_NUMBER: _ClassVar[int]
    CODE_MISMATCH_FIELD_NUMBER: _ClassVar[int]
    UNUSABLE_RESULT_FIELD_NUMBER: _ClassVar[int]
    task_id: str
    lease: int
    reason: str
    terminal: bool
    output: str
    worker: str
    request_id: str
    retry_after_millis: int
    code_mismatch: bool
    unusable_result: bool
    def __init__(self, task_id: _Optional[str] = ..., lease: _Optional[int] = ..., reason: _Optional[str] = ..., terminal: bool = ..., output: _Optional[str] = ..., worker: _Optional[str] = ..., request_id: _Optional[str] = ..., retry_after_millis: _Optional[int] = ..., code_mismatch: bool = ..., unusable_result: bool = ...) -> None: ...

class FailTaskResponse(_message.Message):
    __slots__ = ("position",)
    POSITION_FIELD_NUMBER: _ClassVar[int]
    position: str
    def __init__(self, position: _Optional[str] = ...) -> None: ...

class UpdateTaskRequest(_message.Message):
    __slots__ = ("task_id", "execution_id", "ref", "status", "output", "reason", "worker", "request_id", "replace", "extend_lease", "callback_seconds")
    TASK_ID_FIELD_NUMBER: _ClassVar[int]
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    REF_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    OUTPUT_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    WORKER_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    REPLACE_FIELD_NUMBER: _ClassVar[int]
    EXTEND_LEASE_FIELD_NUMBER: _ClassVar[int]
    CALLBACK_SECONDS_FIELD_NUMBER: _ClassVar[int]
    task_id: str
    execution_id: str
    ref: str
    status: Task.Status
    output: str
    reason: str
    worker: str
    request_id: str
    replace: bool
    extend_lease: bool
    callback_seconds: int
    def __init__(self, task_id: _Optional[str] = ..., execution_id: _Optional[str] = ..., ref: _Optional[str] = ..., status: _Optional[_Union[Task.Status, str]] = ..., output: _Optional[str] = ..., reason: _Optional[str] = ..., worker: _Optional[str] = ..., request_id: _Optional[str] = ..., replace: bool = ..., extend_lease: bool = ..., callback_seconds: _Optional[int] = ...) -> None: ...

class UpdateTaskResponse(_message.Message):
    __slots__ = ("task_id", "position", "ignored", "kept")
    TASK_ID_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    IGNORED_FIELD_NUMBER: _ClassVar[int]
    KEPT_FIELD_NUMBER: _ClassVar[int]
    task_id: str
    position: str
    ignored: bool
    kept: bool
    def __init__(self, task_id: _Optional[str] = ..., position: _Optional[str] = ..., ignored: bool = ..., kept: bool = ...) -> None: ...

class ExtendTaskRequest(_message.Message):
    __slots__ = ("task_id", "lease", "request_id")
    TASK_ID_FIELD_NUMBER: _ClassVar[int]
    LEASE_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    task_id: str
    lease: int
    request_id: str
    def __init__(self, task_id: _Optional[str] = ..., lease: _Optional[int] = ..., request_id: _Optional[str] = ...) -> None: ...

class ExtendTaskResponse(_message.Message):
    __slots__ = ("position", "cancel_requested", "dropped")
    POSITION_FIELD_NUMBER: _ClassVar[int]
    CANCEL_REQUESTED_FIELD_NUMBER: _ClassVar[int]
    DROPPED_FIELD_NUMBER: _ClassVar[int]
    position: str
    cancel_requested: bool
    dropped: bool
    def __init__(self, position: _Optional[str] = ..., cancel_requested: bool = ..., dropped: bool = ...) -> None: ...

class CheckpointTaskRequest(_message.Message):
    __slots__ = ("task_id", "lease", "number", "value")
    TASK_ID_FIELD_NUMBER: _ClassVar[int]
    LEASE_FIELD_NUMBER: _ClassVar[int]
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    task_id: str
    lease: int
    number: int
    value: str
    def __init__(self, task_id: _Optional[str] = ..., lease: _Optional[int] = ..., number: _Optional[int] = ..., value: _Optional[str] = ...) -> None: ...

class CheckpointTaskResponse(_message.Message):
    __slots__ = ("position",)
    POSITION_FIELD_NUMBER: _ClassVar[int]
    position: str
    def __init__(self, position: _Optional[str] = ...) -> None: ...

class AppendLogsRequest(_message.Message):
    __slots__ = ("task_id", "lease", "lines", "request_id")
    TASK_ID_FIELD_NUMBER: _ClassVar[int]
    LEASE_FIELD_NUMBER: _ClassVar[int]
    LINES_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    task_id: str
    lease: int
    lines: _containers.RepeatedCompositeFieldContainer[LogLine]
    request_id: str
    def __init__(self, task_id: _Optional[str] = ..., lease: _Optional[int] = ..., lines: _Optional[_Iterable[_Union[LogLine, _Mapping]]] = ..., request_id: _Optional[str] = ...) -> None: ...

class AppendLogsResponse(_message.Message):
    __slots__ = ("position",)
    POSITION_FIELD_NUMBER: _ClassVar[int]
    position: str
    def __init__(self, position: _Optional[str] = ...) -> None: ...

class PollTasksRequest(_message.Message):
    __slots__ = ("worker", "types", "domain", "count", "timeout_millis")
    WORKER_FIELD_NUMBER: _ClassVar[int]
    TYPES_FIELD_NUMBER: _ClassVar[int]
    DOMAIN_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_MILLIS_FIELD_NUMBER: _ClassVar[int]
    worker: str
    types: _containers.RepeatedScalarFieldContainer[str]
    domain: str
    count: int
    timeout_millis: int
    def __init__(self, worker: _Optional[str] = ..., types: _Optional[_Iterable[str]] = ..., domain: _Optional[str] = ..., count: _Optional[int] = ..., timeout_millis: _Optional[int] = ...) -> None: ...

class PollTasksResponse(_message.Message):
    __slots__ = ("tasks",)
    TASKS_FIELD_NUMBER: _ClassVar[int]
    tasks: _containers.RepeatedCompositeFieldContainer[LeasedTask]
    def __init__(self, tasks: _Optional[_Iterable[_Union[LeasedTask, _Mapping]]] = ...) -> None: ...

class ResolveParkedRequest(_message.Message):
    __slots__ = ("action", "step", "definition", "execution_id", "ref", "result", "reason", "dry_run", "request_id", "new_work", "same_as")
    class Action(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        ACTION_UNSPECIFIED: _ClassVar[ResolveParkedRequest.Action]
        RESUME: _ClassVar[ResolveParkedRequest.Action]
        FAIL: _ClassVar[ResolveParkedRequest.Action]
        COMPLETE: _ClassVar[ResolveParkedRequest.Action]
    ACTION_UNSPECIFIED: ResolveParkedRequest.Action
    RESUME: ResolveParkedRequest.Action
    FAIL: ResolveParkedRequest.Action
    COMPLETE: ResolveParkedRequest.Action
    ACTION_FIELD_NUMBER: _ClassVar[int]
    STEP_FIELD_NUMBER: _ClassVar[int]
    DEFINITION_FIELD_NUMBER: _ClassVar[int]
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    REF_FIELD_NUMBER: _ClassVar[int]
    RESULT_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    DRY_RUN_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    NEW_WORK_FIELD_NUMBER: _ClassVar[int]
    SAME_AS_FIELD_NUMBER: _ClassVar[int]
    action: ResolveParkedRequest.Action
    step: str
    definition: str
    execution_id: str
    ref: str
    result: str
    reason: str
    dry_run: bool
    request_id: str
    new_work: bool
    same_as: str
    def __init__(self, action: _Optional[_Union[ResolveParkedRequest.Action, str]] = ..., step: _Optional[str] = ..., definition: _Optional[str] = ..., execution_id: _Optional[str] = ..., ref: _Optional[str] = ..., result: _Optional[str] = ..., reason: _Optional[str] = ..., dry_run: bool = ..., request_id: _Optional[str] = ..., new_work: bool = ..., same_as: _Optional[str] = ...) -> None: ...

class ResolveParkedResponse(_message.Message):
    __slots__ = ("count", "position")
    COUNT_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    count: int
    position: str
    def __init__(self, count: _Optional[int] = ..., position: _Optional[str] = ...) -> None: ...
