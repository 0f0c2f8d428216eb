from google.protobuf import timestamp_pb2 as _timestamp_pb2
from pawl.api.v1 import common_pb2 as _common_pb2
from pawl.api.v1 import function_pb2 as _function_pb2
from pawl.api.v1 import task_pb2 as _task_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Iterable as _Iterable, Mapping as _Mapping, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class ListWorkersRequest(_message.Message):
    __slots__ = ("clashes",)
    CLASHES_FIELD_NUMBER: _ClassVar[int]
    clashes: bool
    def __init__(self, clashes: bool = ...) -> None: ...

class ListWorkersResponse(_message.Message):
    __slots__ = ("workers", "unreached", "clashes", "conflicts", "advice")
    WORKERS_FIELD_NUMBER: _ClassVar[int]
    UNREACHED_FIELD_NUMBER: _ClassVar[int]
    CLASHES_FIELD_NUMBER: _ClassVar[int]
    CONFLICTS_FIELD_NUMBER: _ClassVar[int]
    ADVICE_FIELD_NUMBER: _ClassVar[int]
    workers: _containers.RepeatedCompositeFieldContainer[Worker]
    unreached: _containers.RepeatedScalarFieldContainer[str]
    clashes: _containers.RepeatedCompositeFieldContainer[StepClash]
    conflicts: _containers.RepeatedCompositeFieldContainer[NameConflict]
    advice: _containers.RepeatedCompositeFieldContainer[ServiceAdvice]
    def __init__(self, workers: _Optional[_Iterable[_Union[Worker, _Mapping]]] = ..., unreached: _Optional[_Iterable[str]] = ..., clashes: _Optional[_Iterable[_Union[StepClash, _Mapping]]] = ..., conflicts: _Optional[_Iterable[_Union[NameConflict, _Mapping]]] = ..., advice: _Optional[_Iterable[_Union[ServiceAdvice, _Mapping]]] = ...) -> None: ...

class ServiceAdvice(_message.Message):
    __slots__ = ("problem", "remedy")
    PROBLEM_FIELD_NUMBER: _ClassVar[int]
    REMEDY_FIELD_NUMBER: _ClassVar[int]
    problem: str
    remedy: str
    def __init__(self, problem: _Optional[str] = ..., remedy: _Optional[str] = ...) -> None: ...

class NameConflict(_message.Message):
    __slots__ = ("kind", "name", "owner", "other", "build")
    KIND_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    OWNER_FIELD_NUMBER: _ClassVar[int]
    OTHER_FIELD_NUMBER: _ClassVar[int]
    BUILD_FIELD_NUMBER: _ClassVar[int]
    kind: str
    name: str
    owner: str
    other: str
    build: str
    def __init__(self, kind: _Optional[str] = ..., name: _Optional[str] = ..., owner: _Optional[str] = ..., other: _Optional[str] = ..., build: _Optional[str] = ...) -> None: ...

class StepClash(_message.Message):
    __slots__ = ("queue", "workers", "step_worker", "unrestricted_tasks", "in_workflow", "defaults_in_code")
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    WORKERS_FIELD_NUMBER: _ClassVar[int]
    STEP_WORKER_FIELD_NUMBER: _ClassVar[int]
    UNRESTRICTED_TASKS_FIELD_NUMBER: _ClassVar[int]
    IN_WORKFLOW_FIELD_NUMBER: _ClassVar[int]
    DEFAULTS_IN_CODE_FIELD_NUMBER: _ClassVar[int]
    queue: str
    workers: _containers.RepeatedScalarFieldContainer[str]
    step_worker: str
    unrestricted_tasks: bool
    in_workflow: bool
    defaults_in_code: bool
    def __init__(self, queue: _Optional[str] = ..., workers: _Optional[_Iterable[str]] = ..., step_worker: _Optional[str] = ..., unrestricted_tasks: bool = ..., in_workflow: bool = ..., defaults_in_code: bool = ...) -> None: ...

class Worker(_message.Message):
    __slots__ = ("name", "node", "queues", "polls", "free", "leased", "rate", "seen", "blocked_millis", "blocked_queues", "overdue", "busiest_step", "busiest_step_slots", "may_ignore_namespace", "application")
    NAME_FIELD_NUMBER: _ClassVar[int]
    NODE_FIELD_NUMBER: _ClassVar[int]
    QUEUES_FIELD_NUMBER: _ClassVar[int]
    POLLS_FIELD_NUMBER: _ClassVar[int]
    FREE_FIELD_NUMBER: _ClassVar[int]
    LEASED_FIELD_NUMBER: _ClassVar[int]
    RATE_FIELD_NUMBER: _ClassVar[int]
    SEEN_FIELD_NUMBER: _ClassVar[int]
    BLOCKED_MILLIS_FIELD_NUMBER: _ClassVar[int]
    BLOCKED_QUEUES_FIELD_NUMBER: _ClassVar[int]
    OVERDUE_FIELD_NUMBER: _ClassVar[int]
    BUSIEST_STEP_FIELD_NUMBER: _ClassVar[int]
    BUSIEST_STEP_SLOTS_FIELD_NUMBER: _ClassVar[int]
    MAY_IGNORE_NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    APPLICATION_FIELD_NUMBER: _ClassVar[int]
    name: str
    node: str
    queues: _containers.RepeatedScalarFieldContainer[str]
    polls: bool
    free: int
    leased: int
    rate: float
    seen: _timestamp_pb2.Timestamp
    blocked_millis: int
    blocked_queues: _containers.RepeatedScalarFieldContainer[str]
    overdue: int
    busiest_step: str
    busiest_step_slots: int
    may_ignore_namespace: bool
    application: str
    def __init__(self, name: _Optional[str] = ..., node: _Optional[str] = ..., queues: _Optional[_Iterable[str]] = ..., polls: bool = ..., free: _Optional[int] = ..., leased: _Optional[int] = ..., rate: _Optional[float] = ..., seen: _Optional[_Union[_timestamp_pb2.Timestamp, _Mapping]] = ..., blocked_millis: _Optional[int] = ..., blocked_queues: _Optional[_Iterable[str]] = ..., overdue: _Optional[int] = ..., busiest_step: _Optional[str] = ..., busiest_step_slots: _Optional[int] = ..., may_ignore_namespace: bool = ..., application: _Optional[str] = ...) -> None: ...

class WorkRequest(_message.Message):
    __slots__ = ("hello", "credit", "reports", "heartbeat")
    HELLO_FIELD_NUMBER: _ClassVar[int]
    CREDIT_FIELD_NUMBER: _ClassVar[int]
    REPORTS_FIELD_NUMBER: _ClassVar[int]
    HEARTBEAT_FIELD_NUMBER: _ClassVar[int]
    hello: Hello
    credit: int
    reports: _containers.RepeatedCompositeFieldContainer[Report]
    heartbeat: Heartbeat
    def __init__(self, hello: _Optional[_Union[Hello, _Mapping]] = ..., credit: _Optional[int] = ..., reports: _Optional[_Iterable[_Union[Report, _Mapping]]] = ..., heartbeat: _Optional[_Union[Heartbeat, _Mapping]] = ...) -> None: ...

class Heartbeat(_message.Message):
    __slots__ = ("received", "leases", "blocked_millis", "blocked_queues")
    RECEIVED_FIELD_NUMBER: _ClassVar[int]
    LEASES_FIELD_NUMBER: _ClassVar[int]
    BLOCKED_MILLIS_FIELD_NUMBER: _ClassVar[int]
    BLOCKED_QUEUES_FIELD_NUMBER: _ClassVar[int]
    received: int
    leases: _containers.RepeatedScalarFieldContainer[int]
    blocked_millis: int
    blocked_queues: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, received: _Optional[int] = ..., leases: _Optional[_Iterable[int]] = ..., blocked_millis: _Optional[int] = ..., blocked_queues: _Optional[_Iterable[str]] = ...) -> None: ...

class Hello(_message.Message):
    __slots__ = ("worker", "queues", "held", "return_others", "stream", "lease_millis", "lease_overrides", "function_protocol", "heartbeat_millis", "local", "shared_steps", "other_functions", "application")
    WORKER_FIELD_NUMBER: _ClassVar[int]
    QUEUES_FIELD_NUMBER: _ClassVar[int]
    HELD_FIELD_NUMBER: _ClassVar[int]
    RETURN_OTHERS_FIELD_NUMBER: _ClassVar[int]
    STREAM_FIELD_NUMBER: _ClassVar[int]
    LEASE_MILLIS_FIELD_NUMBER: _ClassVar[int]
    LEASE_OVERRIDES_FIELD_NUMBER: _ClassVar[int]
    FUNCTION_PROTOCOL_FIELD_NUMBER: _ClassVar[int]
    HEARTBEAT_MILLIS_FIELD_NUMBER: _ClassVar[int]
    LOCAL_FIELD_NUMBER: _ClassVar[int]
    SHARED_STEPS_FIELD_NUMBER: _ClassVar[int]
    OTHER_FUNCTIONS_FIELD_NUMBER: _ClassVar[int]
    APPLICATION_FIELD_NUMBER: _ClassVar[int]
    worker: str
    queues: _containers.RepeatedScalarFieldContainer[str]
    held: _containers.RepeatedCompositeFieldContainer[HeldLease]
    return_others: bool
    stream: int
    lease_millis: int
    lease_overrides: bool
    function_protocol: int
    heartbeat_millis: int
    local: _containers.RepeatedCompositeFieldContainer[HeldLease]
    shared_steps: _containers.RepeatedScalarFieldContainer[str]
    other_functions: _containers.RepeatedScalarFieldContainer[str]
    application: str
    def __init__(self, worker: _Optional[str] = ..., queues: _Optional[_Iterable[str]] = ..., held: _Optional[_Iterable[_Union[HeldLease, _Mapping]]] = ..., return_others: bool = ..., stream: _Optional[int] = ..., lease_millis: _Optional[int] = ..., lease_overrides: bool = ..., function_protocol: _Optional[int] = ..., heartbeat_millis: _Optional[int] = ..., local: _Optional[_Iterable[_Union[HeldLease, _Mapping]]] = ..., shared_steps: _Optional[_Iterable[str]] = ..., other_functions: _Optional[_Iterable[str]] = ..., application: _Optional[str] = ...) -> None: ...

class HeldLease(_message.Message):
    __slots__ = ("call", "task_id", "lease", "response_millis")
    CALL_FIELD_NUMBER: _ClassVar[int]
    TASK_ID_FIELD_NUMBER: _ClassVar[int]
    LEASE_FIELD_NUMBER: _ClassVar[int]
    RESPONSE_MILLIS_FIELD_NUMBER: _ClassVar[int]
    call: int
    task_id: str
    lease: int
    response_millis: int
    def __init__(self, call: _Optional[int] = ..., task_id: _Optional[str] = ..., lease: _Optional[int] = ..., response_millis: _Optional[int] = ...) -> None: ...

class Report(_message.Message):
    __slots__ = ("call", "task_id", "lease", "complete", "fail", "progress", "extend", "advance", "read")
    CALL_FIELD_NUMBER: _ClassVar[int]
    TASK_ID_FIELD_NUMBER: _ClassVar[int]
    LEASE_FIELD_NUMBER: _ClassVar[int]
    COMPLETE_FIELD_NUMBER: _ClassVar[int]
    FAIL_FIELD_NUMBER: _ClassVar[int]
    PROGRESS_FIELD_NUMBER: _ClassVar[int]
    EXTEND_FIELD_NUMBER: _ClassVar[int]
    RETURN_FIELD_NUMBER: _ClassVar[int]
    ADVANCE_FIELD_NUMBER: _ClassVar[int]
    READ_FIELD_NUMBER: _ClassVar[int]
    call: int
    task_id: str
    lease: int
    complete: CompleteReport
    fail: FailReport
    progress: ProgressReport
    extend: ExtendReport
    advance: _function_pb2.AdvanceReport
    read: _function_pb2.ReadReport
    def __init__(self, call: _Optional[int] = ..., task_id: _Optional[str] = ..., lease: _Optional[int] = ..., complete: _Optional[_Union[CompleteReport, _Mapping]] = ..., fail: _Optional[_Union[FailReport, _Mapping]] = ..., progress: _Optional[_Union[ProgressReport, _Mapping]] = ..., extend: _Optional[_Union[ExtendReport, _Mapping]] = ..., advance: _Optional[_Union[_function_pb2.AdvanceReport, _Mapping]] = ..., read: _Optional[_Union[_function_pb2.ReadReport, _Mapping]] = ..., **kwargs) -> None: ...

class CompleteReport(_message.Message):
    __slots__ = ("output",)
    OUTPUT_FIELD_NUMBER: _ClassVar[int]
    output: str
    def __init__(self, output: _Optional[str] = ...) -> None: ...

class FailReport(_message.Message):
    __slots__ = ("reason", "terminal", "output", "retry_after_millis", "code_mismatch", "unusable_result", "park", "outdated")
    REASON_FIELD_NUMBER: _ClassVar[int]
    TERMINAL_FIELD_NUMBER: _ClassVar[int]
    OUTPUT_FIELD_NUMBER: _ClassVar[int]
    RETRY_AFTER_MILLIS_FIELD_NUMBER: _ClassVar[int]
    CODE_MISMATCH_FIELD_NUMBER: _ClassVar[int]
    UNUSABLE_RESULT_FIELD_NUMBER: _ClassVar[int]
    PARK_FIELD_NUMBER: _ClassVar[int]
    OUTDATED_FIELD_NUMBER: _ClassVar[int]
    reason: str
    terminal: bool
    output: str
    retry_after_millis: int
    code_mismatch: bool
    unusable_result: bool
    park: bool
    outdated: bool
    def __init__(self, reason: _Optional[str] = ..., terminal: bool = ..., output: _Optional[str] = ..., retry_after_millis: _Optional[int] = ..., code_mismatch: bool = ..., unusable_result: bool = ..., park: bool = ..., outdated: bool = ...) -> None: ...

class ProgressReport(_message.Message):
    __slots__ = ("output", "callback_seconds")
    OUTPUT_FIELD_NUMBER: _ClassVar[int]
    CALLBACK_SECONDS_FIELD_NUMBER: _ClassVar[int]
    output: str
    callback_seconds: int
    def __init__(self, output: _Optional[str] = ..., callback_seconds: _Optional[int] = ...) -> None: ...

class ExtendReport(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class ReturnReport(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class WorkResponse(_message.Message):
    __slots__ = ("tasks", "results", "go_elsewhere", "journals", "journals_dropped", "skipped_millis")
    TASKS_FIELD_NUMBER: _ClassVar[int]
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    GO_ELSEWHERE_FIELD_NUMBER: _ClassVar[int]
    JOURNALS_FIELD_NUMBER: _ClassVar[int]
    JOURNALS_DROPPED_FIELD_NUMBER: _ClassVar[int]
    SKIPPED_MILLIS_FIELD_NUMBER: _ClassVar[int]
    tasks: _containers.RepeatedCompositeFieldContainer[_task_pb2.LeasedTask]
    results: _containers.RepeatedCompositeFieldContainer[ReportResult]
    go_elsewhere: _common_pb2.GoElsewhere
    journals: _containers.RepeatedCompositeFieldContainer[_function_pb2.Journal]
    journals_dropped: bool
    skipped_millis: int
    def __init__(self, tasks: _Optional[_Iterable[_Union[_task_pb2.LeasedTask, _Mapping]]] = ..., results: _Optional[_Iterable[_Union[ReportResult, _Mapping]]] = ..., go_elsewhere: _Optional[_Union[_common_pb2.GoElsewhere, _Mapping]] = ..., journals: _Optional[_Iterable[_Union[_function_pb2.Journal, _Mapping]]] = ..., journals_dropped: bool = ..., skipped_millis: _Optional[int] = ...) -> None: ...

class ReportResult(_message.Message):
    __slots__ = ("call", "position", "error", "advance", "journal", "cancel_requested", "dropped")
    CALL_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    ADVANCE_FIELD_NUMBER: _ClassVar[int]
    JOURNAL_FIELD_NUMBER: _ClassVar[int]
    CANCEL_REQUESTED_FIELD_NUMBER: _ClassVar[int]
    DROPPED_FIELD_NUMBER: _ClassVar[int]
    call: int
    position: str
    error: _common_pb2.ErrorDetail
    advance: _function_pb2.AdvanceResult
    journal: _function_pb2.Journal
    cancel_requested: bool
    dropped: bool
    def __init__(self, call: _Optional[int] = ..., position: _Optional[str] = ..., error: _Optional[_Union[_common_pb2.ErrorDetail, _Mapping]] = ..., advance: _Optional[_Union[_function_pb2.AdvanceResult, _Mapping]] = ..., journal: _Optional[_Union[_function_pb2.Journal, _Mapping]] = ..., cancel_requested: bool = ..., dropped: bool = ...) -> None: ...
