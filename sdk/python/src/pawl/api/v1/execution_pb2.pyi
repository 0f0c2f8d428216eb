from google.protobuf import timestamp_pb2 as _timestamp_pb2
from pawl.api.v1 import call_pb2 as _call_pb2
from pawl.api.v1 import common_pb2 as _common_pb2
from pawl.api.v1 import repair_pb2 as _repair_pb2
from pawl.api.v1 import stream_pb2 as _stream_pb2
from pawl.api.v1 import task_pb2 as _task_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Iterable as _Iterable, Mapping as _Mapping, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class Execution(_message.Message):
    __slots__ = ("id", "definition", "version", "status", "reason", "created", "updated", "ended", "input", "output", "variables", "correlation", "priority", "key", "created_by", "parent_task_id", "failed_refs", "failed_task_id", "task_count", "unread_message_count", "failure_workflow_id", "failed_execution_id", "failure_workflow_error", "started_by", "function", "canceling", "superseded_by", "policy", "policy_key", "compensating", "compensated", "trace_id", "trace_url", "stalled", "stall_reason", "failed_compensations", "changed_arguments", "context", "stall_error", "delayed_until", "entity", "entity_key", "request_function", "request_target_id", "parked_calls", "unknown_outcomes", "assumed_retries", "different_inputs", "remaining_effects", "undelivered_calls", "uncertain_calls", "build", "earlier_round_compensations", "forward_only", "stalled_at", "blocking_stall", "canceled", "caught_cancellations", "application", "missing_compensations")
    class Status(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        STATUS_UNSPECIFIED: _ClassVar[Execution.Status]
        RUNNING: _ClassVar[Execution.Status]
        PAUSED: _ClassVar[Execution.Status]
        COMPLETED: _ClassVar[Execution.Status]
        FAILED: _ClassVar[Execution.Status]
        TIMED_OUT: _ClassVar[Execution.Status]
        TERMINATED: _ClassVar[Execution.Status]
    STATUS_UNSPECIFIED: Execution.Status
    RUNNING: Execution.Status
    PAUSED: Execution.Status
    COMPLETED: Execution.Status
    FAILED: Execution.Status
    TIMED_OUT: Execution.Status
    TERMINATED: Execution.Status
    class ContextEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    ID_FIELD_NUMBER: _ClassVar[int]
    DEFINITION_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    CREATED_FIELD_NUMBER: _ClassVar[int]
    UPDATED_FIELD_NUMBER: _ClassVar[int]
    ENDED_FIELD_NUMBER: _ClassVar[int]
    INPUT_FIELD_NUMBER: _ClassVar[int]
    OUTPUT_FIELD_NUMBER: _ClassVar[int]
    VARIABLES_FIELD_NUMBER: _ClassVar[int]
    CORRELATION_FIELD_NUMBER: _ClassVar[int]
    PRIORITY_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    CREATED_BY_FIELD_NUMBER: _ClassVar[int]
    PARENT_TASK_ID_FIELD_NUMBER: _ClassVar[int]
    FAILED_REFS_FIELD_NUMBER: _ClassVar[int]
    FAILED_TASK_ID_FIELD_NUMBER: _ClassVar[int]
    TASK_COUNT_FIELD_NUMBER: _ClassVar[int]
    UNREAD_MESSAGE_COUNT_FIELD_NUMBER: _ClassVar[int]
    FAILURE_WORKFLOW_ID_FIELD_NUMBER: _ClassVar[int]
    FAILED_EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    FAILURE_WORKFLOW_ERROR_FIELD_NUMBER: _ClassVar[int]
    STARTED_BY_FIELD_NUMBER: _ClassVar[int]
    FUNCTION_FIELD_NUMBER: _ClassVar[int]
    CANCELING_FIELD_NUMBER: _ClassVar[int]
    SUPERSEDED_BY_FIELD_NUMBER: _ClassVar[int]
    POLICY_FIELD_NUMBER: _ClassVar[int]
    POLICY_KEY_FIELD_NUMBER: _ClassVar[int]
    COMPENSATING_FIELD_NUMBER: _ClassVar[int]
    COMPENSATED_FIELD_NUMBER: _ClassVar[int]
    TRACE_ID_FIELD_NUMBER: _ClassVar[int]
    TRACE_URL_FIELD_NUMBER: _ClassVar[int]
    STALLED_FIELD_NUMBER: _ClassVar[int]
    STALL_REASON_FIELD_NUMBER: _ClassVar[int]
    FAILED_COMPENSATIONS_FIELD_NUMBER: _ClassVar[int]
    CHANGED_ARGUMENTS_FIELD_NUMBER: _ClassVar[int]
    CONTEXT_FIELD_NUMBER: _ClassVar[int]
    STALL_ERROR_FIELD_NUMBER: _ClassVar[int]
    DELAYED_UNTIL_FIELD_NUMBER: _ClassVar[int]
    ENTITY_FIELD_NUMBER: _ClassVar[int]
    ENTITY_KEY_FIELD_NUMBER: _ClassVar[int]
    REQUEST_FUNCTION_FIELD_NUMBER: _ClassVar[int]
    REQUEST_TARGET_ID_FIELD_NUMBER: _ClassVar[int]
    PARKED_CALLS_FIELD_NUMBER: _ClassVar[int]
    UNKNOWN_OUTCOMES_FIELD_NUMBER: _ClassVar[int]
    ASSUMED_RETRIES_FIELD_NUMBER: _ClassVar[int]
    DIFFERENT_INPUTS_FIELD_NUMBER: _ClassVar[int]
    REMAINING_EFFECTS_FIELD_NUMBER: _ClassVar[int]
    UNDELIVERED_CALLS_FIELD_NUMBER: _ClassVar[int]
    UNCERTAIN_CALLS_FIELD_NUMBER: _ClassVar[int]
    BUILD_FIELD_NUMBER: _ClassVar[int]
    EARLIER_ROUND_COMPENSATIONS_FIELD_NUMBER: _ClassVar[int]
    FORWARD_ONLY_FIELD_NUMBER: _ClassVar[int]
    STALLED_AT_FIELD_NUMBER: _ClassVar[int]
    BLOCKING_STALL_FIELD_NUMBER: _ClassVar[int]
    CANCELED_FIELD_NUMBER: _ClassVar[int]
    CAUGHT_CANCELLATIONS_FIELD_NUMBER: _ClassVar[int]
    APPLICATION_FIELD_NUMBER: _ClassVar[int]
    MISSING_COMPENSATIONS_FIELD_NUMBER: _ClassVar[int]
    id: str
    definition: str
    version: int
    status: Execution.Status
    reason: str
    created: _timestamp_pb2.Timestamp
    updated: _timestamp_pb2.Timestamp
    ended: _timestamp_pb2.Timestamp
    input: str
    output: str
    variables: str
    correlation: str
    priority: int
    key: str
    created_by: str
    parent_task_id: str
    failed_refs: _containers.RepeatedScalarFieldContainer[str]
    failed_task_id: str
    task_count: int
    unread_message_count: int
    failure_workflow_id: str
    failed_execution_id: str
    failure_workflow_error: str
    started_by: str
    function: bool
    canceling: bool
    superseded_by: str
    policy: str
    policy_key: str
    compensating: bool
    compensated: bool
    trace_id: str
    trace_url: str
    stalled: bool
    stall_reason: str
    failed_compensations: int
    changed_arguments: _containers.RepeatedScalarFieldContainer[str]
    context: _containers.ScalarMap[str, str]
    stall_error: str
    delayed_until: _timestamp_pb2.Timestamp
    entity: str
    entity_key: str
    request_function: str
    request_target_id: str
    parked_calls: int
    unknown_outcomes: int
    assumed_retries: int
    different_inputs: int
    remaining_effects: int
    undelivered_calls: int
    uncertain_calls: _containers.RepeatedCompositeFieldContainer[_call_pb2.UncertainCall]
    build: str
    earlier_round_compensations: int
    forward_only: bool
    stalled_at: str
    blocking_stall: str
    canceled: bool
    caught_cancellations: int
    application: str
    missing_compensations: _containers.RepeatedCompositeFieldContainer[MissingCompensation]
    def __init__(self, id: _Optional[str] = ..., definition: _Optional[str] = ..., version: _Optional[int] = ..., status: _Optional[_Union[Execution.Status, str]] = ..., reason: _Optional[str] = ..., created: _Optional[_Union[_timestamp_pb2.Timestamp, _Mapping]] = ..., updated: _Optional[_Union[_timestamp_pb2.Timestamp, _Mapping]] = ..., ended: _Optional[_Union[_timestamp_pb2.Timestamp, _Mapping]] = ..., input: _Optional[str] = ..., output: _Optional[str] = ..., variables: _Optional[str] = ..., correlation: _Optional[str] = ..., priority: _Optional[int] = ..., key: _Optional[str] = ..., created_by: _Optional[str] = ..., parent_task_id: _Optional[str] = ..., failed_refs: _Optional[_Iterable[str]] = ..., failed_task_id: _Optional[str] = ..., task_count: _Optional[int] = ..., unread_message_count: _Optional[int] = ..., failure_workflow_id: _Optional[str] = ..., failed_execution_id: _Optional[str] = ..., failure_workflow_error: _Optional[str] = ..., started_by: _Optional[str] = ..., function: bool = ..., canceling: bool = ..., superseded_by: _Optional[str] = ..., policy: _Optional[str] = ..., policy_key: _Optional[str] = ..., compensating: bool = ..., compensated: bool = ..., trace_id: _Optional[str] = ..., trace_url: _Optional[str] = ..., stalled: bool = ..., stall_reason: _Optional[str] = ..., failed_compensations: _Optional[int] = ..., changed_arguments: _Optional[_Iterable[str]] = ..., context: _Optional[_Mapping[str, str]] = ..., stall_error: _Optional[str] = ..., delayed_until: _Optional[_Union[_timestamp_pb2.Timestamp, _Mapping]] = ..., entity: _Optional[str] = ..., entity_key: _Optional[str] = ..., request_function: _Optional[str] = ..., request_target_id: _Optional[str] = ..., parked_calls: _Optional[int] = ..., unknown_outcomes: _Optional[int] = ..., assumed_retries: _Optional[int] = ..., different_inputs: _Optional[int] = ..., remaining_effects: _Optional[int] = ..., undelivered_calls: _Optional[int] = ..., uncertain_calls: _Optional[_Iterable[_Union[_call_pb2.UncertainCall, _Mapping]]] = ..., build: _Optional[str] = ..., earlier_round_compensations: _Optional[int] = ..., forward_only: bool = ..., stalled_at: _Optional[str] = ..., blocking_stall: _Optional[str] = ..., canceled: bool = ..., caught_cancellations: _Optional[int] = ..., application: _Optional[str] = ..., missing_compensations: _Optional[_Iterable[_Union[MissingCompensation, _Mapping]]] = ...) -> None: ...

class MissingCompensation(_message.Message):
    __slots__ = ("ref", "step", "compensation")
    REF_FIELD_NUMBER: _ClassVar[int]
    STEP_FIELD_NUMBER: _ClassVar[int]
    COMPENSATION_FIELD_NUMBER: _ClassVar[int]
    ref: str
    step: str
    compensation: str
    def __init__(self, ref: _Optional[str] = ..., step: _Optional[str] = ..., compensation: _Optional[str] = ...) -> None: ...

class UnreadMessage(_message.Message):
    __slots__ = ("id", "received", "body", "name", "request_execution_id")
    ID_FIELD_NUMBER: _ClassVar[int]
    RECEIVED_FIELD_NUMBER: _ClassVar[int]
    BODY_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    REQUEST_EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    id: str
    received: _timestamp_pb2.Timestamp
    body: str
    name: str
    request_execution_id: str
    def __init__(self, id: _Optional[str] = ..., received: _Optional[_Union[_timestamp_pb2.Timestamp, _Mapping]] = ..., body: _Optional[str] = ..., name: _Optional[str] = ..., request_execution_id: _Optional[str] = ...) -> None: ...

class StartExecutionRequest(_message.Message):
    __slots__ = ("name", "version", "input", "key", "strategy", "correlation", "priority", "task_to_domain", "definition", "created_by", "request_id", "job", "traceparent", "tracestate", "context", "delay_millis", "build")
    class Strategy(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        FAIL: _ClassVar[StartExecutionRequest.Strategy]
        RETURN_EXISTING: _ClassVar[StartExecutionRequest.Strategy]
        FAIL_ON_RUNNING: _ClassVar[StartExecutionRequest.Strategy]
    FAIL: StartExecutionRequest.Strategy
    RETURN_EXISTING: StartExecutionRequest.Strategy
    FAIL_ON_RUNNING: StartExecutionRequest.Strategy
    class TaskToDomainEntry(_message.Message):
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
    NAME_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    INPUT_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    STRATEGY_FIELD_NUMBER: _ClassVar[int]
    CORRELATION_FIELD_NUMBER: _ClassVar[int]
    PRIORITY_FIELD_NUMBER: _ClassVar[int]
    TASK_TO_DOMAIN_FIELD_NUMBER: _ClassVar[int]
    DEFINITION_FIELD_NUMBER: _ClassVar[int]
    CREATED_BY_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    JOB_FIELD_NUMBER: _ClassVar[int]
    TRACEPARENT_FIELD_NUMBER: _ClassVar[int]
    TRACESTATE_FIELD_NUMBER: _ClassVar[int]
    CONTEXT_FIELD_NUMBER: _ClassVar[int]
    DELAY_MILLIS_FIELD_NUMBER: _ClassVar[int]
    BUILD_FIELD_NUMBER: _ClassVar[int]
    name: str
    version: int
    input: str
    key: str
    strategy: StartExecutionRequest.Strategy
    correlation: str
    priority: int
    task_to_domain: _containers.ScalarMap[str, str]
    definition: str
    created_by: str
    request_id: str
    job: bool
    traceparent: str
    tracestate: str
    context: _containers.ScalarMap[str, str]
    delay_millis: int
    build: str
    def __init__(self, name: _Optional[str] = ..., version: _Optional[int] = ..., input: _Optional[str] = ..., key: _Optional[str] = ..., strategy: _Optional[_Union[StartExecutionRequest.Strategy, str]] = ..., correlation: _Optional[str] = ..., priority: _Optional[int] = ..., task_to_domain: _Optional[_Mapping[str, str]] = ..., definition: _Optional[str] = ..., created_by: _Optional[str] = ..., request_id: _Optional[str] = ..., job: bool = ..., traceparent: _Optional[str] = ..., tracestate: _Optional[str] = ..., context: _Optional[_Mapping[str, str]] = ..., delay_millis: _Optional[int] = ..., build: _Optional[str] = ...) -> None: ...

class StartExecutionResponse(_message.Message):
    __slots__ = ("execution_id", "position", "existing", "warnings", "different_input")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    EXISTING_FIELD_NUMBER: _ClassVar[int]
    WARNINGS_FIELD_NUMBER: _ClassVar[int]
    DIFFERENT_INPUT_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    position: str
    existing: bool
    warnings: _containers.RepeatedCompositeFieldContainer[_common_pb2.Problem]
    different_input: bool
    def __init__(self, execution_id: _Optional[str] = ..., position: _Optional[str] = ..., existing: bool = ..., warnings: _Optional[_Iterable[_Union[_common_pb2.Problem, _Mapping]]] = ..., different_input: bool = ...) -> None: ...

class GetExecutionRequest(_message.Message):
    __slots__ = ("execution_id", "tasks", "first_serial", "task_limit", "read", "messages", "page_by_size", "compensations")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    TASKS_FIELD_NUMBER: _ClassVar[int]
    FIRST_SERIAL_FIELD_NUMBER: _ClassVar[int]
    TASK_LIMIT_FIELD_NUMBER: _ClassVar[int]
    READ_FIELD_NUMBER: _ClassVar[int]
    MESSAGES_FIELD_NUMBER: _ClassVar[int]
    PAGE_BY_SIZE_FIELD_NUMBER: _ClassVar[int]
    COMPENSATIONS_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    tasks: bool
    first_serial: int
    task_limit: int
    read: _common_pb2.Read
    messages: bool
    page_by_size: bool
    compensations: bool
    def __init__(self, execution_id: _Optional[str] = ..., tasks: bool = ..., first_serial: _Optional[int] = ..., task_limit: _Optional[int] = ..., read: _Optional[_Union[_common_pb2.Read, _Mapping]] = ..., messages: bool = ..., page_by_size: bool = ..., compensations: bool = ...) -> None: ...

class GetExecutionResponse(_message.Message):
    __slots__ = ("execution", "tasks", "next_serial", "position", "unread_messages", "compensations")
    EXECUTION_FIELD_NUMBER: _ClassVar[int]
    TASKS_FIELD_NUMBER: _ClassVar[int]
    NEXT_SERIAL_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    UNREAD_MESSAGES_FIELD_NUMBER: _ClassVar[int]
    COMPENSATIONS_FIELD_NUMBER: _ClassVar[int]
    execution: Execution
    tasks: _containers.RepeatedCompositeFieldContainer[_task_pb2.Task]
    next_serial: int
    position: str
    unread_messages: _containers.RepeatedCompositeFieldContainer[UnreadMessage]
    compensations: _containers.RepeatedCompositeFieldContainer[RemainingCompensation]
    def __init__(self, execution: _Optional[_Union[Execution, _Mapping]] = ..., tasks: _Optional[_Iterable[_Union[_task_pb2.Task, _Mapping]]] = ..., next_serial: _Optional[int] = ..., position: _Optional[str] = ..., unread_messages: _Optional[_Iterable[_Union[UnreadMessage, _Mapping]]] = ..., compensations: _Optional[_Iterable[_Union[RemainingCompensation, _Mapping]]] = ...) -> None: ...

class RemainingCompensation(_message.Message):
    __slots__ = ("number", "name", "input", "earlier_round", "in_doubt", "reason", "idempotency_key", "compensated_key")
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    INPUT_FIELD_NUMBER: _ClassVar[int]
    EARLIER_ROUND_FIELD_NUMBER: _ClassVar[int]
    IN_DOUBT_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    IDEMPOTENCY_KEY_FIELD_NUMBER: _ClassVar[int]
    COMPENSATED_KEY_FIELD_NUMBER: _ClassVar[int]
    number: int
    name: str
    input: str
    earlier_round: bool
    in_doubt: bool
    reason: str
    idempotency_key: str
    compensated_key: str
    def __init__(self, number: _Optional[int] = ..., name: _Optional[str] = ..., input: _Optional[str] = ..., earlier_round: bool = ..., in_doubt: bool = ..., reason: _Optional[str] = ..., idempotency_key: _Optional[str] = ..., compensated_key: _Optional[str] = ...) -> None: ...

class FindExecutionRequest(_message.Message):
    __slots__ = ("definition", "key", "scope", "read")
    DEFINITION_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    SCOPE_FIELD_NUMBER: _ClassVar[int]
    READ_FIELD_NUMBER: _ClassVar[int]
    definition: str
    key: str
    scope: str
    read: _common_pb2.Read
    def __init__(self, definition: _Optional[str] = ..., key: _Optional[str] = ..., scope: _Optional[str] = ..., read: _Optional[_Union[_common_pb2.Read, _Mapping]] = ...) -> None: ...

class FindExecutionResponse(_message.Message):
    __slots__ = ("execution_id", "position")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    position: str
    def __init__(self, execution_id: _Optional[str] = ..., position: _Optional[str] = ...) -> None: ...

class ListExecutionsRequest(_message.Message):
    __slots__ = ("definition", "status", "correlation", "cursor", "limit", "read", "query", "text", "sort", "count", "tally", "search", "time_zone", "prefer_key")
    DEFINITION_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    CORRELATION_FIELD_NUMBER: _ClassVar[int]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    READ_FIELD_NUMBER: _ClassVar[int]
    QUERY_FIELD_NUMBER: _ClassVar[int]
    TEXT_FIELD_NUMBER: _ClassVar[int]
    SORT_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    TALLY_FIELD_NUMBER: _ClassVar[int]
    SEARCH_FIELD_NUMBER: _ClassVar[int]
    TIME_ZONE_FIELD_NUMBER: _ClassVar[int]
    PREFER_KEY_FIELD_NUMBER: _ClassVar[int]
    definition: str
    status: Execution.Status
    correlation: str
    cursor: str
    limit: int
    read: _common_pb2.Read
    query: str
    text: str
    sort: str
    count: bool
    tally: bool
    search: str
    time_zone: str
    prefer_key: bool
    def __init__(self, definition: _Optional[str] = ..., status: _Optional[_Union[Execution.Status, str]] = ..., correlation: _Optional[str] = ..., cursor: _Optional[str] = ..., limit: _Optional[int] = ..., read: _Optional[_Union[_common_pb2.Read, _Mapping]] = ..., query: _Optional[str] = ..., text: _Optional[str] = ..., sort: _Optional[str] = ..., count: bool = ..., tally: bool = ..., search: _Optional[str] = ..., time_zone: _Optional[str] = ..., prefer_key: bool = ...) -> None: ...

class ListExecutionsResponse(_message.Message):
    __slots__ = ("executions", "next", "total", "position", "partial", "statuses", "statuses_partial", "search_mode", "stalls")
    class StatusesEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: int
        def __init__(self, key: _Optional[str] = ..., value: _Optional[int] = ...) -> None: ...
    EXECUTIONS_FIELD_NUMBER: _ClassVar[int]
    NEXT_FIELD_NUMBER: _ClassVar[int]
    TOTAL_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    PARTIAL_FIELD_NUMBER: _ClassVar[int]
    STATUSES_FIELD_NUMBER: _ClassVar[int]
    STATUSES_PARTIAL_FIELD_NUMBER: _ClassVar[int]
    SEARCH_MODE_FIELD_NUMBER: _ClassVar[int]
    STALLS_FIELD_NUMBER: _ClassVar[int]
    executions: _containers.RepeatedCompositeFieldContainer[Execution]
    next: str
    total: int
    position: str
    partial: bool
    statuses: _containers.ScalarMap[str, int]
    statuses_partial: bool
    search_mode: str
    stalls: _containers.RepeatedCompositeFieldContainer[StallCount]
    def __init__(self, executions: _Optional[_Iterable[_Union[Execution, _Mapping]]] = ..., next: _Optional[str] = ..., total: _Optional[int] = ..., position: _Optional[str] = ..., partial: bool = ..., statuses: _Optional[_Mapping[str, int]] = ..., statuses_partial: bool = ..., search_mode: _Optional[str] = ..., stalls: _Optional[_Iterable[_Union[StallCount, _Mapping]]] = ...) -> None: ...

class StallCount(_message.Message):
    __slots__ = ("count", "oldest")
    COUNT_FIELD_NUMBER: _ClassVar[int]
    OLDEST_FIELD_NUMBER: _ClassVar[int]
    count: int
    oldest: Execution
    def __init__(self, count: _Optional[int] = ..., oldest: _Optional[_Union[Execution, _Mapping]] = ...) -> None: ...

class WaitExecutionRequest(_message.Message):
    __slots__ = ("execution_id", "timeout_millis", "at_least", "until_refs")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_MILLIS_FIELD_NUMBER: _ClassVar[int]
    AT_LEAST_FIELD_NUMBER: _ClassVar[int]
    UNTIL_REFS_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    timeout_millis: int
    at_least: str
    until_refs: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, execution_id: _Optional[str] = ..., timeout_millis: _Optional[int] = ..., at_least: _Optional[str] = ..., until_refs: _Optional[_Iterable[str]] = ...) -> None: ...

class WaitExecutionResponse(_message.Message):
    __slots__ = ("ended", "execution", "position", "reached")
    ENDED_FIELD_NUMBER: _ClassVar[int]
    EXECUTION_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    REACHED_FIELD_NUMBER: _ClassVar[int]
    ended: bool
    execution: Execution
    position: str
    reached: _task_pb2.Task
    def __init__(self, ended: bool = ..., execution: _Optional[_Union[Execution, _Mapping]] = ..., position: _Optional[str] = ..., reached: _Optional[_Union[_task_pb2.Task, _Mapping]] = ...) -> None: ...

class StartAndWaitRequest(_message.Message):
    __slots__ = ("start", "timeout_millis", "until_refs", "request_id")
    START_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_MILLIS_FIELD_NUMBER: _ClassVar[int]
    UNTIL_REFS_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    start: StartExecutionRequest
    timeout_millis: int
    until_refs: _containers.RepeatedScalarFieldContainer[str]
    request_id: str
    def __init__(self, start: _Optional[_Union[StartExecutionRequest, _Mapping]] = ..., timeout_millis: _Optional[int] = ..., until_refs: _Optional[_Iterable[str]] = ..., request_id: _Optional[str] = ...) -> None: ...

class StartAndWaitResponse(_message.Message):
    __slots__ = ("execution_id", "existing", "ended", "execution", "reached", "position", "warnings", "different_input")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    EXISTING_FIELD_NUMBER: _ClassVar[int]
    ENDED_FIELD_NUMBER: _ClassVar[int]
    EXECUTION_FIELD_NUMBER: _ClassVar[int]
    REACHED_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    WARNINGS_FIELD_NUMBER: _ClassVar[int]
    DIFFERENT_INPUT_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    existing: bool
    ended: bool
    execution: Execution
    reached: _task_pb2.Task
    position: str
    warnings: _containers.RepeatedCompositeFieldContainer[_common_pb2.Problem]
    different_input: bool
    def __init__(self, execution_id: _Optional[str] = ..., existing: bool = ..., ended: bool = ..., execution: _Optional[_Union[Execution, _Mapping]] = ..., reached: _Optional[_Union[_task_pb2.Task, _Mapping]] = ..., position: _Optional[str] = ..., warnings: _Optional[_Iterable[_Union[_common_pb2.Problem, _Mapping]]] = ..., different_input: bool = ...) -> None: ...

class WatchExecutionRequest(_message.Message):
    __slots__ = ("execution_id", "at_least")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    AT_LEAST_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    at_least: str
    def __init__(self, execution_id: _Optional[str] = ..., at_least: _Optional[str] = ...) -> None: ...

class WatchExecutionResponse(_message.Message):
    __slots__ = ("execution", "tasks", "more", "changes", "position", "gap", "ended", "go_elsewhere")
    EXECUTION_FIELD_NUMBER: _ClassVar[int]
    TASKS_FIELD_NUMBER: _ClassVar[int]
    MORE_FIELD_NUMBER: _ClassVar[int]
    CHANGES_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    GAP_FIELD_NUMBER: _ClassVar[int]
    ENDED_FIELD_NUMBER: _ClassVar[int]
    GO_ELSEWHERE_FIELD_NUMBER: _ClassVar[int]
    execution: Execution
    tasks: _containers.RepeatedCompositeFieldContainer[_task_pb2.Task]
    more: bool
    changes: _containers.RepeatedCompositeFieldContainer[ExecutionChange]
    position: str
    gap: bool
    ended: bool
    go_elsewhere: _common_pb2.GoElsewhere
    def __init__(self, execution: _Optional[_Union[Execution, _Mapping]] = ..., tasks: _Optional[_Iterable[_Union[_task_pb2.Task, _Mapping]]] = ..., more: bool = ..., changes: _Optional[_Iterable[_Union[ExecutionChange, _Mapping]]] = ..., position: _Optional[str] = ..., gap: bool = ..., ended: bool = ..., go_elsewhere: _Optional[_Union[_common_pb2.GoElsewhere, _Mapping]] = ...) -> None: ...

class ExecutionChange(_message.Message):
    __slots__ = ("kind", "time", "status", "task_id", "ref", "task_status", "retry", "retries", "delay_millis", "queue", "reason")
    KIND_FIELD_NUMBER: _ClassVar[int]
    TIME_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    TASK_ID_FIELD_NUMBER: _ClassVar[int]
    REF_FIELD_NUMBER: _ClassVar[int]
    TASK_STATUS_FIELD_NUMBER: _ClassVar[int]
    RETRY_FIELD_NUMBER: _ClassVar[int]
    RETRIES_FIELD_NUMBER: _ClassVar[int]
    DELAY_MILLIS_FIELD_NUMBER: _ClassVar[int]
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    kind: str
    time: _timestamp_pb2.Timestamp
    status: Execution.Status
    task_id: str
    ref: str
    task_status: _task_pb2.Task.Status
    retry: int
    retries: bool
    delay_millis: int
    queue: str
    reason: str
    def __init__(self, kind: _Optional[str] = ..., time: _Optional[_Union[_timestamp_pb2.Timestamp, _Mapping]] = ..., status: _Optional[_Union[Execution.Status, str]] = ..., task_id: _Optional[str] = ..., ref: _Optional[str] = ..., task_status: _Optional[_Union[_task_pb2.Task.Status, str]] = ..., retry: _Optional[int] = ..., retries: bool = ..., delay_millis: _Optional[int] = ..., queue: _Optional[str] = ..., reason: _Optional[str] = ...) -> None: ...

class SignalExecutionRequest(_message.Message):
    __slots__ = ("execution_id", "ref", "status", "output", "reason", "request_id", "key")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    REF_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    OUTPUT_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    ref: str
    status: _task_pb2.Task.Status
    output: str
    reason: str
    request_id: str
    key: str
    def __init__(self, execution_id: _Optional[str] = ..., ref: _Optional[str] = ..., status: _Optional[_Union[_task_pb2.Task.Status, str]] = ..., output: _Optional[str] = ..., reason: _Optional[str] = ..., request_id: _Optional[str] = ..., key: _Optional[str] = ...) -> None: ...

class SignalExecutionResponse(_message.Message):
    __slots__ = ("task_id", "position", "kept", "duplicate", "different_input")
    TASK_ID_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    KEPT_FIELD_NUMBER: _ClassVar[int]
    DUPLICATE_FIELD_NUMBER: _ClassVar[int]
    DIFFERENT_INPUT_FIELD_NUMBER: _ClassVar[int]
    task_id: str
    position: str
    kept: bool
    duplicate: bool
    different_input: bool
    def __init__(self, task_id: _Optional[str] = ..., position: _Optional[str] = ..., kept: bool = ..., duplicate: bool = ..., different_input: bool = ...) -> None: ...

class PushMessageRequest(_message.Message):
    __slots__ = ("execution_id", "body", "request_id")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    BODY_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    body: str
    request_id: str
    def __init__(self, execution_id: _Optional[str] = ..., body: _Optional[str] = ..., request_id: _Optional[str] = ...) -> None: ...

class PushMessageResponse(_message.Message):
    __slots__ = ("message_id", "position")
    MESSAGE_ID_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    message_id: str
    position: str
    def __init__(self, message_id: _Optional[str] = ..., position: _Optional[str] = ...) -> None: ...

class PauseExecutionRequest(_message.Message):
    __slots__ = ("execution_id", "request_id", "reason")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    request_id: str
    reason: str
    def __init__(self, execution_id: _Optional[str] = ..., request_id: _Optional[str] = ..., reason: _Optional[str] = ...) -> None: ...

class PauseExecutionResponse(_message.Message):
    __slots__ = ("position",)
    POSITION_FIELD_NUMBER: _ClassVar[int]
    position: str
    def __init__(self, position: _Optional[str] = ...) -> None: ...

class ResumeExecutionRequest(_message.Message):
    __slots__ = ("execution_id", "request_id", "reason")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    request_id: str
    reason: str
    def __init__(self, execution_id: _Optional[str] = ..., request_id: _Optional[str] = ..., reason: _Optional[str] = ...) -> None: ...

class ResumeExecutionResponse(_message.Message):
    __slots__ = ("position",)
    POSITION_FIELD_NUMBER: _ClassVar[int]
    position: str
    def __init__(self, position: _Optional[str] = ...) -> None: ...

class TerminateExecutionRequest(_message.Message):
    __slots__ = ("execution_id", "reason", "request_id", "trigger_failure_workflow")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    TRIGGER_FAILURE_WORKFLOW_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    reason: str
    request_id: str
    trigger_failure_workflow: bool
    def __init__(self, execution_id: _Optional[str] = ..., reason: _Optional[str] = ..., request_id: _Optional[str] = ..., trigger_failure_workflow: bool = ...) -> None: ...

class TerminateExecutionResponse(_message.Message):
    __slots__ = ("position",)
    POSITION_FIELD_NUMBER: _ClassVar[int]
    position: str
    def __init__(self, position: _Optional[str] = ...) -> None: ...

class CompensateExecutionRequest(_message.Message):
    __slots__ = ("execution_id", "reason", "request_id", "build", "discard_earlier_rounds", "undo")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    BUILD_FIELD_NUMBER: _ClassVar[int]
    DISCARD_EARLIER_ROUNDS_FIELD_NUMBER: _ClassVar[int]
    UNDO_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    reason: str
    request_id: str
    build: str
    discard_earlier_rounds: bool
    undo: _containers.RepeatedScalarFieldContainer[int]
    def __init__(self, execution_id: _Optional[str] = ..., reason: _Optional[str] = ..., request_id: _Optional[str] = ..., build: _Optional[str] = ..., discard_earlier_rounds: bool = ..., undo: _Optional[_Iterable[int]] = ...) -> None: ...

class CompensateExecutionResponse(_message.Message):
    __slots__ = ("position", "compensations", "warning")
    POSITION_FIELD_NUMBER: _ClassVar[int]
    COMPENSATIONS_FIELD_NUMBER: _ClassVar[int]
    WARNING_FIELD_NUMBER: _ClassVar[int]
    position: str
    compensations: int
    warning: str
    def __init__(self, position: _Optional[str] = ..., compensations: _Optional[int] = ..., warning: _Optional[str] = ...) -> None: ...

class ResolveCompensationsRequest(_message.Message):
    __slots__ = ("execution_id", "reason", "request_id", "run", "dismiss", "build", "dry_run")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    RUN_FIELD_NUMBER: _ClassVar[int]
    DISMISS_FIELD_NUMBER: _ClassVar[int]
    BUILD_FIELD_NUMBER: _ClassVar[int]
    DRY_RUN_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    reason: str
    request_id: str
    run: _containers.RepeatedScalarFieldContainer[int]
    dismiss: _containers.RepeatedScalarFieldContainer[int]
    build: str
    dry_run: bool
    def __init__(self, execution_id: _Optional[str] = ..., reason: _Optional[str] = ..., request_id: _Optional[str] = ..., run: _Optional[_Iterable[int]] = ..., dismiss: _Optional[_Iterable[int]] = ..., build: _Optional[str] = ..., dry_run: bool = ...) -> None: ...

class ResolveCompensationsResponse(_message.Message):
    __slots__ = ("position", "compensations", "warning")
    POSITION_FIELD_NUMBER: _ClassVar[int]
    COMPENSATIONS_FIELD_NUMBER: _ClassVar[int]
    WARNING_FIELD_NUMBER: _ClassVar[int]
    position: str
    compensations: int
    warning: str
    def __init__(self, position: _Optional[str] = ..., compensations: _Optional[int] = ..., warning: _Optional[str] = ...) -> None: ...

class CancelExecutionRequest(_message.Message):
    __slots__ = ("execution_id", "reason", "request_id", "force", "final")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    FORCE_FIELD_NUMBER: _ClassVar[int]
    FINAL_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    reason: str
    request_id: str
    force: bool
    final: bool
    def __init__(self, execution_id: _Optional[str] = ..., reason: _Optional[str] = ..., request_id: _Optional[str] = ..., force: bool = ..., final: bool = ...) -> None: ...

class CancelExecutionResponse(_message.Message):
    __slots__ = ("position", "warning", "may_continue")
    POSITION_FIELD_NUMBER: _ClassVar[int]
    WARNING_FIELD_NUMBER: _ClassVar[int]
    MAY_CONTINUE_FIELD_NUMBER: _ClassVar[int]
    position: str
    warning: str
    may_continue: bool
    def __init__(self, position: _Optional[str] = ..., warning: _Optional[str] = ..., may_continue: bool = ...) -> None: ...

class RestartExecutionRequest(_message.Message):
    __slots__ = ("execution_id", "latest", "request_id", "reason", "dry_run", "confirm", "require_confirmation", "build")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    LATEST_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    DRY_RUN_FIELD_NUMBER: _ClassVar[int]
    CONFIRM_FIELD_NUMBER: _ClassVar[int]
    REQUIRE_CONFIRMATION_FIELD_NUMBER: _ClassVar[int]
    BUILD_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    latest: bool
    request_id: str
    reason: str
    dry_run: bool
    confirm: str
    require_confirmation: bool
    build: str
    def __init__(self, execution_id: _Optional[str] = ..., latest: bool = ..., request_id: _Optional[str] = ..., reason: _Optional[str] = ..., dry_run: bool = ..., confirm: _Optional[str] = ..., require_confirmation: bool = ..., build: _Optional[str] = ...) -> None: ...

class RestartExecutionResponse(_message.Message):
    __slots__ = ("position", "warning", "plan")
    POSITION_FIELD_NUMBER: _ClassVar[int]
    WARNING_FIELD_NUMBER: _ClassVar[int]
    PLAN_FIELD_NUMBER: _ClassVar[int]
    position: str
    warning: str
    plan: _repair_pb2.RepairPlan
    def __init__(self, position: _Optional[str] = ..., warning: _Optional[str] = ..., plan: _Optional[_Union[_repair_pb2.RepairPlan, _Mapping]] = ...) -> None: ...

class RetryExecutionRequest(_message.Message):
    __slots__ = ("execution_id", "resume_subworkflows", "request_id", "reason", "dry_run", "confirm", "require_confirmation", "calls", "steps", "build")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    RESUME_SUBWORKFLOWS_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    DRY_RUN_FIELD_NUMBER: _ClassVar[int]
    CONFIRM_FIELD_NUMBER: _ClassVar[int]
    REQUIRE_CONFIRMATION_FIELD_NUMBER: _ClassVar[int]
    CALLS_FIELD_NUMBER: _ClassVar[int]
    STEPS_FIELD_NUMBER: _ClassVar[int]
    BUILD_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    resume_subworkflows: bool
    request_id: str
    reason: str
    dry_run: bool
    confirm: str
    require_confirmation: bool
    calls: _containers.RepeatedScalarFieldContainer[str]
    steps: _containers.RepeatedScalarFieldContainer[str]
    build: str
    def __init__(self, execution_id: _Optional[str] = ..., resume_subworkflows: bool = ..., request_id: _Optional[str] = ..., reason: _Optional[str] = ..., dry_run: bool = ..., confirm: _Optional[str] = ..., require_confirmation: bool = ..., calls: _Optional[_Iterable[str]] = ..., steps: _Optional[_Iterable[str]] = ..., build: _Optional[str] = ...) -> None: ...

class RetryExecutionResponse(_message.Message):
    __slots__ = ("position", "warning", "plan", "skipped")
    POSITION_FIELD_NUMBER: _ClassVar[int]
    WARNING_FIELD_NUMBER: _ClassVar[int]
    PLAN_FIELD_NUMBER: _ClassVar[int]
    SKIPPED_FIELD_NUMBER: _ClassVar[int]
    position: str
    warning: str
    plan: _repair_pb2.RepairPlan
    skipped: _containers.RepeatedCompositeFieldContainer[WaitReason]
    def __init__(self, position: _Optional[str] = ..., warning: _Optional[str] = ..., plan: _Optional[_Union[_repair_pb2.RepairPlan, _Mapping]] = ..., skipped: _Optional[_Iterable[_Union[WaitReason, _Mapping]]] = ...) -> None: ...

class ResolveCallRequest(_message.Message):
    __slots__ = ("execution_id", "call", "action", "result", "error", "reason", "request_id", "dry_run", "confirmed")
    class Action(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        ACTION_UNSPECIFIED: _ClassVar[ResolveCallRequest.Action]
        RESULT: _ClassVar[ResolveCallRequest.Action]
        ERROR: _ClassVar[ResolveCallRequest.Action]
        AGAIN: _ClassVar[ResolveCallRequest.Action]
        HAPPENED: _ClassVar[ResolveCallRequest.Action]
        NOT_HAPPENED: _ClassVar[ResolveCallRequest.Action]
        NEW_WORK: _ClassVar[ResolveCallRequest.Action]
        ABANDON: _ClassVar[ResolveCallRequest.Action]
    ACTION_UNSPECIFIED: ResolveCallRequest.Action
    RESULT: ResolveCallRequest.Action
    ERROR: ResolveCallRequest.Action
    AGAIN: ResolveCallRequest.Action
    HAPPENED: ResolveCallRequest.Action
    NOT_HAPPENED: ResolveCallRequest.Action
    NEW_WORK: ResolveCallRequest.Action
    ABANDON: ResolveCallRequest.Action
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    CALL_FIELD_NUMBER: _ClassVar[int]
    ACTION_FIELD_NUMBER: _ClassVar[int]
    RESULT_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    DRY_RUN_FIELD_NUMBER: _ClassVar[int]
    CONFIRMED_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    call: str
    action: ResolveCallRequest.Action
    result: str
    error: str
    reason: str
    request_id: str
    dry_run: bool
    confirmed: bool
    def __init__(self, execution_id: _Optional[str] = ..., call: _Optional[str] = ..., action: _Optional[_Union[ResolveCallRequest.Action, str]] = ..., result: _Optional[str] = ..., error: _Optional[str] = ..., reason: _Optional[str] = ..., request_id: _Optional[str] = ..., dry_run: bool = ..., confirmed: bool = ...) -> None: ...

class ResolveCallResponse(_message.Message):
    __slots__ = ("position", "warning", "result_problem")
    POSITION_FIELD_NUMBER: _ClassVar[int]
    WARNING_FIELD_NUMBER: _ClassVar[int]
    RESULT_PROBLEM_FIELD_NUMBER: _ClassVar[int]
    position: str
    warning: str
    result_problem: str
    def __init__(self, position: _Optional[str] = ..., warning: _Optional[str] = ..., result_problem: _Optional[str] = ...) -> None: ...

class RerunExecutionRequest(_message.Message):
    __slots__ = ("execution_id", "task_id", "task_input", "workflow_input", "correlation", "request_id", "reason", "dry_run", "result", "confirm", "require_confirmation", "discard_messages", "all_later", "build")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    TASK_ID_FIELD_NUMBER: _ClassVar[int]
    TASK_INPUT_FIELD_NUMBER: _ClassVar[int]
    WORKFLOW_INPUT_FIELD_NUMBER: _ClassVar[int]
    CORRELATION_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    DRY_RUN_FIELD_NUMBER: _ClassVar[int]
    RESULT_FIELD_NUMBER: _ClassVar[int]
    CONFIRM_FIELD_NUMBER: _ClassVar[int]
    REQUIRE_CONFIRMATION_FIELD_NUMBER: _ClassVar[int]
    DISCARD_MESSAGES_FIELD_NUMBER: _ClassVar[int]
    ALL_LATER_FIELD_NUMBER: _ClassVar[int]
    BUILD_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    task_id: str
    task_input: str
    workflow_input: str
    correlation: str
    request_id: str
    reason: str
    dry_run: bool
    result: str
    confirm: str
    require_confirmation: bool
    discard_messages: bool
    all_later: bool
    build: str
    def __init__(self, execution_id: _Optional[str] = ..., task_id: _Optional[str] = ..., task_input: _Optional[str] = ..., workflow_input: _Optional[str] = ..., correlation: _Optional[str] = ..., request_id: _Optional[str] = ..., reason: _Optional[str] = ..., dry_run: bool = ..., result: _Optional[str] = ..., confirm: _Optional[str] = ..., require_confirmation: bool = ..., discard_messages: bool = ..., all_later: bool = ..., build: _Optional[str] = ...) -> None: ...

class RerunExecutionResponse(_message.Message):
    __slots__ = ("position", "warning", "plan")
    POSITION_FIELD_NUMBER: _ClassVar[int]
    WARNING_FIELD_NUMBER: _ClassVar[int]
    PLAN_FIELD_NUMBER: _ClassVar[int]
    position: str
    warning: str
    plan: _repair_pb2.RepairPlan
    def __init__(self, position: _Optional[str] = ..., warning: _Optional[str] = ..., plan: _Optional[_Union[_repair_pb2.RepairPlan, _Mapping]] = ...) -> None: ...

class SkipExecutionRequest(_message.Message):
    __slots__ = ("execution_id", "ref", "input", "output", "request_id", "reason")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    REF_FIELD_NUMBER: _ClassVar[int]
    INPUT_FIELD_NUMBER: _ClassVar[int]
    OUTPUT_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    ref: str
    input: str
    output: str
    request_id: str
    reason: str
    def __init__(self, execution_id: _Optional[str] = ..., ref: _Optional[str] = ..., input: _Optional[str] = ..., output: _Optional[str] = ..., request_id: _Optional[str] = ..., reason: _Optional[str] = ...) -> None: ...

class SkipExecutionResponse(_message.Message):
    __slots__ = ("task_id", "position")
    TASK_ID_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    task_id: str
    position: str
    def __init__(self, task_id: _Optional[str] = ..., position: _Optional[str] = ...) -> None: ...

class JumpExecutionRequest(_message.Message):
    __slots__ = ("execution_id", "ref", "input", "request_id", "reason")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    REF_FIELD_NUMBER: _ClassVar[int]
    INPUT_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    ref: str
    input: str
    request_id: str
    reason: str
    def __init__(self, execution_id: _Optional[str] = ..., ref: _Optional[str] = ..., input: _Optional[str] = ..., request_id: _Optional[str] = ..., reason: _Optional[str] = ...) -> None: ...

class JumpExecutionResponse(_message.Message):
    __slots__ = ("position",)
    POSITION_FIELD_NUMBER: _ClassVar[int]
    position: str
    def __init__(self, position: _Optional[str] = ...) -> None: ...

class UpgradeExecutionRequest(_message.Message):
    __slots__ = ("execution_id", "version", "output", "input", "dry_run", "request_id", "reason", "confirm", "require_confirmation", "build")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    OUTPUT_FIELD_NUMBER: _ClassVar[int]
    INPUT_FIELD_NUMBER: _ClassVar[int]
    DRY_RUN_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    CONFIRM_FIELD_NUMBER: _ClassVar[int]
    REQUIRE_CONFIRMATION_FIELD_NUMBER: _ClassVar[int]
    BUILD_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    version: int
    output: str
    input: str
    dry_run: bool
    request_id: str
    reason: str
    confirm: str
    require_confirmation: bool
    build: str
    def __init__(self, execution_id: _Optional[str] = ..., version: _Optional[int] = ..., output: _Optional[str] = ..., input: _Optional[str] = ..., dry_run: bool = ..., request_id: _Optional[str] = ..., reason: _Optional[str] = ..., confirm: _Optional[str] = ..., require_confirmation: bool = ..., build: _Optional[str] = ...) -> None: ...

class UpgradeExecutionResponse(_message.Message):
    __slots__ = ("version", "skipped", "position", "plan", "warning")
    VERSION_FIELD_NUMBER: _ClassVar[int]
    SKIPPED_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    PLAN_FIELD_NUMBER: _ClassVar[int]
    WARNING_FIELD_NUMBER: _ClassVar[int]
    version: int
    skipped: _containers.RepeatedScalarFieldContainer[str]
    position: str
    plan: _repair_pb2.RepairPlan
    warning: str
    def __init__(self, version: _Optional[int] = ..., skipped: _Optional[_Iterable[str]] = ..., position: _Optional[str] = ..., plan: _Optional[_Union[_repair_pb2.RepairPlan, _Mapping]] = ..., warning: _Optional[str] = ...) -> None: ...

class SetExecutionVariablesRequest(_message.Message):
    __slots__ = ("execution_id", "variables", "append", "request_id", "reason")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    VARIABLES_FIELD_NUMBER: _ClassVar[int]
    APPEND_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    variables: str
    append: bool
    request_id: str
    reason: str
    def __init__(self, execution_id: _Optional[str] = ..., variables: _Optional[str] = ..., append: bool = ..., request_id: _Optional[str] = ..., reason: _Optional[str] = ...) -> None: ...

class SetExecutionVariablesResponse(_message.Message):
    __slots__ = ("position",)
    POSITION_FIELD_NUMBER: _ClassVar[int]
    position: str
    def __init__(self, position: _Optional[str] = ...) -> None: ...

class ResetExecutionCallbacksRequest(_message.Message):
    __slots__ = ("execution_id", "request_id", "reason", "retries_only", "task_type")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    RETRIES_ONLY_FIELD_NUMBER: _ClassVar[int]
    TASK_TYPE_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    request_id: str
    reason: str
    retries_only: bool
    task_type: str
    def __init__(self, execution_id: _Optional[str] = ..., request_id: _Optional[str] = ..., reason: _Optional[str] = ..., retries_only: bool = ..., task_type: _Optional[str] = ...) -> None: ...

class ResetExecutionCallbacksResponse(_message.Message):
    __slots__ = ("position",)
    POSITION_FIELD_NUMBER: _ClassVar[int]
    position: str
    def __init__(self, position: _Optional[str] = ...) -> None: ...

class DecideExecutionRequest(_message.Message):
    __slots__ = ("execution_id", "request_id")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    request_id: str
    def __init__(self, execution_id: _Optional[str] = ..., request_id: _Optional[str] = ...) -> None: ...

class DecideExecutionResponse(_message.Message):
    __slots__ = ("position",)
    POSITION_FIELD_NUMBER: _ClassVar[int]
    position: str
    def __init__(self, position: _Optional[str] = ...) -> None: ...

class DeleteExecutionRequest(_message.Message):
    __slots__ = ("execution_id", "force", "request_id")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    FORCE_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    force: bool
    request_id: str
    def __init__(self, execution_id: _Optional[str] = ..., force: bool = ..., request_id: _Optional[str] = ...) -> None: ...

class DeleteExecutionResponse(_message.Message):
    __slots__ = ("position",)
    POSITION_FIELD_NUMBER: _ClassVar[int]
    position: str
    def __init__(self, position: _Optional[str] = ...) -> None: ...

class DeleteExecutionTreeRequest(_message.Message):
    __slots__ = ("execution_id", "force", "dry_run", "request_id")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    FORCE_FIELD_NUMBER: _ClassVar[int]
    DRY_RUN_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    force: bool
    dry_run: bool
    request_id: str
    def __init__(self, execution_id: _Optional[str] = ..., force: bool = ..., dry_run: bool = ..., request_id: _Optional[str] = ...) -> None: ...

class DeleteExecutionTreeResponse(_message.Message):
    __slots__ = ("deleted", "execution_ids", "position")
    DELETED_FIELD_NUMBER: _ClassVar[int]
    EXECUTION_IDS_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    deleted: int
    execution_ids: _containers.RepeatedScalarFieldContainer[str]
    position: str
    def __init__(self, deleted: _Optional[int] = ..., execution_ids: _Optional[_Iterable[str]] = ..., position: _Optional[str] = ...) -> None: ...

class BulkExecutionsRequest(_message.Message):
    __slots__ = ("verb", "execution_ids", "reason", "trigger_failure_workflow", "latest", "resume_subworkflows", "force", "ref", "input", "output", "append", "correlation", "request_id", "version", "dry_run", "retries_only", "task_type", "confirm", "require_confirmation", "steps", "build", "drain", "once", "final")
    class Verb(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        VERB_UNSPECIFIED: _ClassVar[BulkExecutionsRequest.Verb]
        PAUSE: _ClassVar[BulkExecutionsRequest.Verb]
        RESUME: _ClassVar[BulkExecutionsRequest.Verb]
        RESTART: _ClassVar[BulkExecutionsRequest.Verb]
        RETRY: _ClassVar[BulkExecutionsRequest.Verb]
        TERMINATE: _ClassVar[BulkExecutionsRequest.Verb]
        DELETE: _ClassVar[BulkExecutionsRequest.Verb]
        TERMINATE_DELETE: _ClassVar[BulkExecutionsRequest.Verb]
        RERUN: _ClassVar[BulkExecutionsRequest.Verb]
        SKIP: _ClassVar[BulkExecutionsRequest.Verb]
        JUMP: _ClassVar[BulkExecutionsRequest.Verb]
        SET_VARIABLES: _ClassVar[BulkExecutionsRequest.Verb]
        RESET_CALLBACKS: _ClassVar[BulkExecutionsRequest.Verb]
        DECIDE: _ClassVar[BulkExecutionsRequest.Verb]
        UPGRADE: _ClassVar[BulkExecutionsRequest.Verb]
        CANCEL: _ClassVar[BulkExecutionsRequest.Verb]
    VERB_UNSPECIFIED: BulkExecutionsRequest.Verb
    PAUSE: BulkExecutionsRequest.Verb
    RESUME: BulkExecutionsRequest.Verb
    RESTART: BulkExecutionsRequest.Verb
    RETRY: BulkExecutionsRequest.Verb
    TERMINATE: BulkExecutionsRequest.Verb
    DELETE: BulkExecutionsRequest.Verb
    TERMINATE_DELETE: BulkExecutionsRequest.Verb
    RERUN: BulkExecutionsRequest.Verb
    SKIP: BulkExecutionsRequest.Verb
    JUMP: BulkExecutionsRequest.Verb
    SET_VARIABLES: BulkExecutionsRequest.Verb
    RESET_CALLBACKS: BulkExecutionsRequest.Verb
    DECIDE: BulkExecutionsRequest.Verb
    UPGRADE: BulkExecutionsRequest.Verb
    CANCEL: BulkExecutionsRequest.Verb
    class ConfirmEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    VERB_FIELD_NUMBER: _ClassVar[int]
    EXECUTION_IDS_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    TRIGGER_FAILURE_WORKFLOW_FIELD_NUMBER: _ClassVar[int]
    LATEST_FIELD_NUMBER: _ClassVar[int]
    RESUME_SUBWORKFLOWS_FIELD_NUMBER: _ClassVar[int]
    FORCE_FIELD_NUMBER: _ClassVar[int]
    REF_FIELD_NUMBER: _ClassVar[int]
    INPUT_FIELD_NUMBER: _ClassVar[int]
    OUTPUT_FIELD_NUMBER: _ClassVar[int]
    APPEND_FIELD_NUMBER: _ClassVar[int]
    CORRELATION_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    DRY_RUN_FIELD_NUMBER: _ClassVar[int]
    RETRIES_ONLY_FIELD_NUMBER: _ClassVar[int]
    TASK_TYPE_FIELD_NUMBER: _ClassVar[int]
    CONFIRM_FIELD_NUMBER: _ClassVar[int]
    REQUIRE_CONFIRMATION_FIELD_NUMBER: _ClassVar[int]
    STEPS_FIELD_NUMBER: _ClassVar[int]
    BUILD_FIELD_NUMBER: _ClassVar[int]
    DRAIN_FIELD_NUMBER: _ClassVar[int]
    ONCE_FIELD_NUMBER: _ClassVar[int]
    FINAL_FIELD_NUMBER: _ClassVar[int]
    verb: BulkExecutionsRequest.Verb
    execution_ids: _containers.RepeatedScalarFieldContainer[str]
    reason: str
    trigger_failure_workflow: bool
    latest: bool
    resume_subworkflows: bool
    force: bool
    ref: str
    input: str
    output: str
    append: bool
    correlation: str
    request_id: str
    version: int
    dry_run: bool
    retries_only: bool
    task_type: str
    confirm: _containers.ScalarMap[str, str]
    require_confirmation: bool
    steps: _containers.RepeatedScalarFieldContainer[str]
    build: str
    drain: bool
    once: bool
    final: bool
    def __init__(self, verb: _Optional[_Union[BulkExecutionsRequest.Verb, str]] = ..., execution_ids: _Optional[_Iterable[str]] = ..., reason: _Optional[str] = ..., trigger_failure_workflow: bool = ..., latest: bool = ..., resume_subworkflows: bool = ..., force: bool = ..., ref: _Optional[str] = ..., input: _Optional[str] = ..., output: _Optional[str] = ..., append: bool = ..., correlation: _Optional[str] = ..., request_id: _Optional[str] = ..., version: _Optional[int] = ..., dry_run: bool = ..., retries_only: bool = ..., task_type: _Optional[str] = ..., confirm: _Optional[_Mapping[str, str]] = ..., require_confirmation: bool = ..., steps: _Optional[_Iterable[str]] = ..., build: _Optional[str] = ..., drain: bool = ..., once: bool = ..., final: bool = ...) -> None: ...

class BulkExecutionsResponse(_message.Message):
    __slots__ = ("results", "position")
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    results: _containers.RepeatedCompositeFieldContainer[BulkResult]
    position: str
    def __init__(self, results: _Optional[_Iterable[_Union[BulkResult, _Mapping]]] = ..., position: _Optional[str] = ...) -> None: ...

class BulkResult(_message.Message):
    __slots__ = ("execution_id", "error", "warning", "plan", "skipped_calls")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    WARNING_FIELD_NUMBER: _ClassVar[int]
    PLAN_FIELD_NUMBER: _ClassVar[int]
    SKIPPED_CALLS_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    error: _common_pb2.ErrorDetail
    warning: str
    plan: _repair_pb2.RepairPlan
    skipped_calls: bool
    def __init__(self, execution_id: _Optional[str] = ..., error: _Optional[_Union[_common_pb2.ErrorDetail, _Mapping]] = ..., warning: _Optional[str] = ..., plan: _Optional[_Union[_repair_pb2.RepairPlan, _Mapping]] = ..., skipped_calls: bool = ...) -> None: ...

class ExplainExecutionRequest(_message.Message):
    __slots__ = ("id", "read", "ref")
    ID_FIELD_NUMBER: _ClassVar[int]
    READ_FIELD_NUMBER: _ClassVar[int]
    REF_FIELD_NUMBER: _ClassVar[int]
    id: str
    read: _common_pb2.Read
    ref: str
    def __init__(self, id: _Optional[str] = ..., read: _Optional[_Union[_common_pb2.Read, _Mapping]] = ..., ref: _Optional[str] = ...) -> None: ...

class ExplainExecutionResponse(_message.Message):
    __slots__ = ("status", "reasons", "position", "more")
    STATUS_FIELD_NUMBER: _ClassVar[int]
    REASONS_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    MORE_FIELD_NUMBER: _ClassVar[int]
    status: Execution.Status
    reasons: _containers.RepeatedCompositeFieldContainer[WaitReason]
    position: str
    more: bool
    def __init__(self, status: _Optional[_Union[Execution.Status, str]] = ..., reasons: _Optional[_Iterable[_Union[WaitReason, _Mapping]]] = ..., position: _Optional[str] = ..., more: bool = ...) -> None: ...

class WaitReason(_message.Message):
    __slots__ = ("task_id", "ref", "kind", "text", "depth", "until", "count", "queue", "task_type", "of", "names", "policy", "key", "remedy", "location", "advice", "summary", "details", "last_error")
    TASK_ID_FIELD_NUMBER: _ClassVar[int]
    REF_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    TEXT_FIELD_NUMBER: _ClassVar[int]
    DEPTH_FIELD_NUMBER: _ClassVar[int]
    UNTIL_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    TASK_TYPE_FIELD_NUMBER: _ClassVar[int]
    OF_FIELD_NUMBER: _ClassVar[int]
    NAMES_FIELD_NUMBER: _ClassVar[int]
    POLICY_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    REMEDY_FIELD_NUMBER: _ClassVar[int]
    LOCATION_FIELD_NUMBER: _ClassVar[int]
    ADVICE_FIELD_NUMBER: _ClassVar[int]
    SUMMARY_FIELD_NUMBER: _ClassVar[int]
    DETAILS_FIELD_NUMBER: _ClassVar[int]
    LAST_ERROR_FIELD_NUMBER: _ClassVar[int]
    task_id: str
    ref: str
    kind: str
    text: str
    depth: int
    until: _timestamp_pb2.Timestamp
    count: int
    queue: str
    task_type: str
    of: _containers.RepeatedScalarFieldContainer[str]
    names: _containers.RepeatedScalarFieldContainer[str]
    policy: str
    key: str
    remedy: Remedy
    location: str
    advice: _containers.RepeatedCompositeFieldContainer[_common_pb2.Advice]
    summary: str
    details: str
    last_error: str
    def __init__(self, task_id: _Optional[str] = ..., ref: _Optional[str] = ..., kind: _Optional[str] = ..., text: _Optional[str] = ..., depth: _Optional[int] = ..., until: _Optional[_Union[_timestamp_pb2.Timestamp, _Mapping]] = ..., count: _Optional[int] = ..., queue: _Optional[str] = ..., task_type: _Optional[str] = ..., of: _Optional[_Iterable[str]] = ..., names: _Optional[_Iterable[str]] = ..., policy: _Optional[str] = ..., key: _Optional[str] = ..., remedy: _Optional[_Union[Remedy, _Mapping]] = ..., location: _Optional[str] = ..., advice: _Optional[_Iterable[_Union[_common_pb2.Advice, _Mapping]]] = ..., summary: _Optional[str] = ..., details: _Optional[str] = ..., last_error: _Optional[str] = ...) -> None: ...

class Remedy(_message.Message):
    __slots__ = ("execution_id", "definition", "call", "name", "retry", "actions", "idempotency_key", "error", "call_id", "result_shape")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    DEFINITION_FIELD_NUMBER: _ClassVar[int]
    CALL_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    RETRY_FIELD_NUMBER: _ClassVar[int]
    ACTIONS_FIELD_NUMBER: _ClassVar[int]
    IDEMPOTENCY_KEY_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    CALL_ID_FIELD_NUMBER: _ClassVar[int]
    RESULT_SHAPE_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    definition: str
    call: str
    name: str
    retry: bool
    actions: _containers.RepeatedScalarFieldContainer[ResolveCallRequest.Action]
    idempotency_key: str
    error: str
    call_id: str
    result_shape: str
    def __init__(self, execution_id: _Optional[str] = ..., definition: _Optional[str] = ..., call: _Optional[str] = ..., name: _Optional[str] = ..., retry: bool = ..., actions: _Optional[_Iterable[_Union[ResolveCallRequest.Action, str]]] = ..., idempotency_key: _Optional[str] = ..., error: _Optional[str] = ..., call_id: _Optional[str] = ..., result_shape: _Optional[str] = ...) -> None: ...

class InspectExecutionRequest(_message.Message):
    __slots__ = ("execution_id", "read")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    READ_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    read: _common_pb2.Read
    def __init__(self, execution_id: _Optional[str] = ..., read: _Optional[_Union[_common_pb2.Read, _Mapping]] = ...) -> None: ...

class InspectExecutionResponse(_message.Message):
    __slots__ = ("execution", "position", "now", "definition", "tasks", "folds", "more", "reasons", "interventions", "unread_messages", "last_cursor", "batches")
    EXECUTION_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    NOW_FIELD_NUMBER: _ClassVar[int]
    DEFINITION_FIELD_NUMBER: _ClassVar[int]
    TASKS_FIELD_NUMBER: _ClassVar[int]
    FOLDS_FIELD_NUMBER: _ClassVar[int]
    MORE_FIELD_NUMBER: _ClassVar[int]
    REASONS_FIELD_NUMBER: _ClassVar[int]
    INTERVENTIONS_FIELD_NUMBER: _ClassVar[int]
    UNREAD_MESSAGES_FIELD_NUMBER: _ClassVar[int]
    LAST_CURSOR_FIELD_NUMBER: _ClassVar[int]
    BATCHES_FIELD_NUMBER: _ClassVar[int]
    execution: Execution
    position: str
    now: _timestamp_pb2.Timestamp
    definition: str
    tasks: _containers.RepeatedCompositeFieldContainer[_task_pb2.Task]
    folds: _containers.RepeatedCompositeFieldContainer[Fold]
    more: bool
    reasons: _containers.RepeatedCompositeFieldContainer[WaitReason]
    interventions: _containers.RepeatedCompositeFieldContainer[Intervention]
    unread_messages: _containers.RepeatedCompositeFieldContainer[UnreadMessage]
    last_cursor: int
    batches: _containers.RepeatedCompositeFieldContainer[Batch]
    def __init__(self, execution: _Optional[_Union[Execution, _Mapping]] = ..., position: _Optional[str] = ..., now: _Optional[_Union[_timestamp_pb2.Timestamp, _Mapping]] = ..., definition: _Optional[str] = ..., tasks: _Optional[_Iterable[_Union[_task_pb2.Task, _Mapping]]] = ..., folds: _Optional[_Iterable[_Union[Fold, _Mapping]]] = ..., more: bool = ..., reasons: _Optional[_Iterable[_Union[WaitReason, _Mapping]]] = ..., interventions: _Optional[_Iterable[_Union[Intervention, _Mapping]]] = ..., unread_messages: _Optional[_Iterable[_Union[UnreadMessage, _Mapping]]] = ..., last_cursor: _Optional[int] = ..., batches: _Optional[_Iterable[_Union[Batch, _Mapping]]] = ...) -> None: ...

class Batch(_message.Message):
    __slots__ = ("branch", "completed", "open", "failed", "canceled", "items")
    BRANCH_FIELD_NUMBER: _ClassVar[int]
    COMPLETED_FIELD_NUMBER: _ClassVar[int]
    OPEN_FIELD_NUMBER: _ClassVar[int]
    FAILED_FIELD_NUMBER: _ClassVar[int]
    CANCELED_FIELD_NUMBER: _ClassVar[int]
    ITEMS_FIELD_NUMBER: _ClassVar[int]
    branch: _containers.RepeatedCompositeFieldContainer[_call_pb2.BranchLevel]
    completed: int
    open: int
    failed: int
    canceled: int
    items: _containers.RepeatedCompositeFieldContainer[BatchItem]
    def __init__(self, branch: _Optional[_Iterable[_Union[_call_pb2.BranchLevel, _Mapping]]] = ..., completed: _Optional[int] = ..., open: _Optional[int] = ..., failed: _Optional[int] = ..., canceled: _Optional[int] = ..., items: _Optional[_Iterable[_Union[BatchItem, _Mapping]]] = ...) -> None: ...

class BatchItem(_message.Message):
    __slots__ = ("item", "status", "arguments")
    ITEM_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    ARGUMENTS_FIELD_NUMBER: _ClassVar[int]
    item: int
    status: _task_pb2.Task.Status
    arguments: str
    def __init__(self, item: _Optional[int] = ..., status: _Optional[_Union[_task_pb2.Task.Status, str]] = ..., arguments: _Optional[str] = ...) -> None: ...

class Fold(_message.Message):
    __slots__ = ("serial", "counts", "hidden")
    class CountsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: int
        def __init__(self, key: _Optional[str] = ..., value: _Optional[int] = ...) -> None: ...
    SERIAL_FIELD_NUMBER: _ClassVar[int]
    COUNTS_FIELD_NUMBER: _ClassVar[int]
    HIDDEN_FIELD_NUMBER: _ClassVar[int]
    serial: int
    counts: _containers.ScalarMap[str, int]
    hidden: int
    def __init__(self, serial: _Optional[int] = ..., counts: _Optional[_Mapping[str, int]] = ..., hidden: _Optional[int] = ...) -> None: ...

class Intervention(_message.Message):
    __slots__ = ("verb", "reason", "time", "ref", "assignee", "by")
    VERB_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    TIME_FIELD_NUMBER: _ClassVar[int]
    REF_FIELD_NUMBER: _ClassVar[int]
    ASSIGNEE_FIELD_NUMBER: _ClassVar[int]
    BY_FIELD_NUMBER: _ClassVar[int]
    verb: str
    reason: str
    time: _timestamp_pb2.Timestamp
    ref: str
    assignee: str
    by: str
    def __init__(self, verb: _Optional[str] = ..., reason: _Optional[str] = ..., time: _Optional[_Union[_timestamp_pb2.Timestamp, _Mapping]] = ..., ref: _Optional[str] = ..., assignee: _Optional[str] = ..., by: _Optional[str] = ...) -> None: ...

class SessionRequest(_message.Message):
    __slots__ = ("starts", "waits")
    STARTS_FIELD_NUMBER: _ClassVar[int]
    WAITS_FIELD_NUMBER: _ClassVar[int]
    starts: _containers.RepeatedCompositeFieldContainer[SessionStart]
    waits: _containers.RepeatedCompositeFieldContainer[SessionWait]
    def __init__(self, starts: _Optional[_Iterable[_Union[SessionStart, _Mapping]]] = ..., waits: _Optional[_Iterable[_Union[SessionWait, _Mapping]]] = ...) -> None: ...

class SessionStart(_message.Message):
    __slots__ = ("call", "start", "wait")
    CALL_FIELD_NUMBER: _ClassVar[int]
    START_FIELD_NUMBER: _ClassVar[int]
    WAIT_FIELD_NUMBER: _ClassVar[int]
    call: int
    start: StartExecutionRequest
    wait: bool
    def __init__(self, call: _Optional[int] = ..., start: _Optional[_Union[StartExecutionRequest, _Mapping]] = ..., wait: bool = ...) -> None: ...

class SessionWait(_message.Message):
    __slots__ = ("call", "execution_id")
    CALL_FIELD_NUMBER: _ClassVar[int]
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    call: int
    execution_id: str
    def __init__(self, call: _Optional[int] = ..., execution_id: _Optional[str] = ...) -> None: ...

class SessionResponse(_message.Message):
    __slots__ = ("started", "ended", "go_elsewhere")
    STARTED_FIELD_NUMBER: _ClassVar[int]
    ENDED_FIELD_NUMBER: _ClassVar[int]
    GO_ELSEWHERE_FIELD_NUMBER: _ClassVar[int]
    started: _containers.RepeatedCompositeFieldContainer[SessionStarted]
    ended: _containers.RepeatedCompositeFieldContainer[SessionEnded]
    go_elsewhere: _common_pb2.GoElsewhere
    def __init__(self, started: _Optional[_Iterable[_Union[SessionStarted, _Mapping]]] = ..., ended: _Optional[_Iterable[_Union[SessionEnded, _Mapping]]] = ..., go_elsewhere: _Optional[_Union[_common_pb2.GoElsewhere, _Mapping]] = ...) -> None: ...

class SessionStarted(_message.Message):
    __slots__ = ("call", "execution_id", "position", "existing", "error", "different_input")
    CALL_FIELD_NUMBER: _ClassVar[int]
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    EXISTING_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    DIFFERENT_INPUT_FIELD_NUMBER: _ClassVar[int]
    call: int
    execution_id: str
    position: str
    existing: bool
    error: _common_pb2.ErrorDetail
    different_input: bool
    def __init__(self, call: _Optional[int] = ..., execution_id: _Optional[str] = ..., position: _Optional[str] = ..., existing: bool = ..., error: _Optional[_Union[_common_pb2.ErrorDetail, _Mapping]] = ..., different_input: bool = ...) -> None: ...

class SessionEnded(_message.Message):
    __slots__ = ("call", "execution_id", "status", "output", "reason", "position", "error")
    CALL_FIELD_NUMBER: _ClassVar[int]
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    OUTPUT_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    call: int
    execution_id: str
    status: Execution.Status
    output: str
    reason: str
    position: str
    error: _common_pb2.ErrorDetail
    def __init__(self, call: _Optional[int] = ..., execution_id: _Optional[str] = ..., status: _Optional[_Union[Execution.Status, str]] = ..., output: _Optional[str] = ..., reason: _Optional[str] = ..., position: _Optional[str] = ..., error: _Optional[_Union[_common_pb2.ErrorDetail, _Mapping]] = ...) -> None: ...

class ExportExecutionsRequest(_message.Message):
    __slots__ = ("behind",)
    BEHIND_FIELD_NUMBER: _ClassVar[int]
    behind: str
    def __init__(self, behind: _Optional[str] = ...) -> None: ...

class ExportExecutionsResponse(_message.Message):
    __slots__ = ("data", "next", "left")
    DATA_FIELD_NUMBER: _ClassVar[int]
    NEXT_FIELD_NUMBER: _ClassVar[int]
    LEFT_FIELD_NUMBER: _ClassVar[int]
    data: bytes
    next: str
    left: _timestamp_pb2.Timestamp
    def __init__(self, data: _Optional[bytes] = ..., next: _Optional[str] = ..., left: _Optional[_Union[_timestamp_pb2.Timestamp, _Mapping]] = ...) -> None: ...
