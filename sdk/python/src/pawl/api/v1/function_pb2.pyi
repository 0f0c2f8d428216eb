from google.protobuf import timestamp_pb2 as _timestamp_pb2
from pawl.api.v1 import common_pb2 as _common_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Iterable as _Iterable, Mapping as _Mapping, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class CallKind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    CALL_KIND_UNSPECIFIED: _ClassVar[CallKind]
    CALL_KIND_STEP: _ClassVar[CallKind]
    CALL_KIND_TASK: _ClassVar[CallKind]
    CALL_KIND_CHILD: _ClassVar[CallKind]
    CALL_KIND_START: _ClassVar[CallKind]
    CALL_KIND_SLEEP: _ClassVar[CallKind]
    CALL_KIND_SIGNAL: _ClassVar[CallKind]
    CALL_KIND_VALUE: _ClassVar[CallKind]
    CALL_KIND_STATE: _ClassVar[CallKind]
    CALL_KIND_COMPENSATION: _ClassVar[CallKind]
    CALL_KIND_CANCELLATION: _ClassVar[CallKind]
CALL_KIND_UNSPECIFIED: CallKind
CALL_KIND_STEP: CallKind
CALL_KIND_TASK: CallKind
CALL_KIND_CHILD: CallKind
CALL_KIND_START: CallKind
CALL_KIND_SLEEP: CallKind
CALL_KIND_SIGNAL: CallKind
CALL_KIND_VALUE: CallKind
CALL_KIND_STATE: CallKind
CALL_KIND_COMPENSATION: CallKind
CALL_KIND_CANCELLATION: CallKind

class RegisterFunctionRequest(_message.Message):
    __slots__ = ("name", "version", "protocol")
    NAME_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    PROTOCOL_FIELD_NUMBER: _ClassVar[int]
    name: str
    version: int
    protocol: int
    def __init__(self, name: _Optional[str] = ..., version: _Optional[int] = ..., protocol: _Optional[int] = ...) -> None: ...

class RegisterFunctionResponse(_message.Message):
    __slots__ = ("existing", "position", "protocol")
    EXISTING_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    PROTOCOL_FIELD_NUMBER: _ClassVar[int]
    existing: bool
    position: str
    protocol: int
    def __init__(self, existing: bool = ..., position: _Optional[str] = ..., protocol: _Optional[int] = ...) -> None: ...

class ListCallsRequest(_message.Message):
    __slots__ = ("execution_id", "read")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    FROM_FIELD_NUMBER: _ClassVar[int]
    READ_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    read: _common_pb2.Read
    def __init__(self, execution_id: _Optional[str] = ..., read: _Optional[_Union[_common_pb2.Read, _Mapping]] = ..., **kwargs) -> None: ...

class ListCallsResponse(_message.Message):
    __slots__ = ("journal", "position")
    JOURNAL_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    journal: Journal
    position: str
    def __init__(self, journal: _Optional[_Union[Journal, _Mapping]] = ..., position: _Optional[str] = ...) -> None: ...

class NewCall(_message.Message):
    __slots__ = ("ref", "kind", "name", "digest", "input", "local", "compensation", "version", "millis", "until", "shielded", "compensated_by", "interrupted", "replaces")
    REF_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    DIGEST_FIELD_NUMBER: _ClassVar[int]
    INPUT_FIELD_NUMBER: _ClassVar[int]
    LOCAL_FIELD_NUMBER: _ClassVar[int]
    COMPENSATION_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    MILLIS_FIELD_NUMBER: _ClassVar[int]
    UNTIL_FIELD_NUMBER: _ClassVar[int]
    SHIELDED_FIELD_NUMBER: _ClassVar[int]
    COMPENSATED_BY_FIELD_NUMBER: _ClassVar[int]
    INTERRUPTED_FIELD_NUMBER: _ClassVar[int]
    REPLACES_FIELD_NUMBER: _ClassVar[int]
    ref: str
    kind: CallKind
    name: str
    digest: int
    input: str
    local: bool
    compensation: bool
    version: int
    millis: int
    until: _timestamp_pb2.Timestamp
    shielded: bool
    compensated_by: str
    interrupted: bool
    replaces: str
    def __init__(self, ref: _Optional[str] = ..., kind: _Optional[_Union[CallKind, str]] = ..., name: _Optional[str] = ..., digest: _Optional[int] = ..., input: _Optional[str] = ..., local: bool = ..., compensation: bool = ..., version: _Optional[int] = ..., millis: _Optional[int] = ..., until: _Optional[_Union[_timestamp_pb2.Timestamp, _Mapping]] = ..., shielded: bool = ..., compensated_by: _Optional[str] = ..., interrupted: bool = ..., replaces: _Optional[str] = ...) -> None: ...

class RecordedCall(_message.Message):
    __slots__ = ("id", "ref", "kind", "name", "digest", "outcome", "entry", "output", "reason", "compensation", "compensated_by", "changed_arguments", "cleanup")
    class Outcome(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        OPEN: _ClassVar[RecordedCall.Outcome]
        COMPLETED: _ClassVar[RecordedCall.Outcome]
        FAILED: _ClassVar[RecordedCall.Outcome]
        TIMED_OUT: _ClassVar[RecordedCall.Outcome]
        CANCELED: _ClassVar[RecordedCall.Outcome]
        DROPPED: _ClassVar[RecordedCall.Outcome]
    OPEN: RecordedCall.Outcome
    COMPLETED: RecordedCall.Outcome
    FAILED: RecordedCall.Outcome
    TIMED_OUT: RecordedCall.Outcome
    CANCELED: RecordedCall.Outcome
    DROPPED: RecordedCall.Outcome
    ID_FIELD_NUMBER: _ClassVar[int]
    REF_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    DIGEST_FIELD_NUMBER: _ClassVar[int]
    OUTCOME_FIELD_NUMBER: _ClassVar[int]
    ENTRY_FIELD_NUMBER: _ClassVar[int]
    OUTPUT_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    COMPENSATION_FIELD_NUMBER: _ClassVar[int]
    COMPENSATED_BY_FIELD_NUMBER: _ClassVar[int]
    CHANGED_ARGUMENTS_FIELD_NUMBER: _ClassVar[int]
    CLEANUP_FIELD_NUMBER: _ClassVar[int]
    id: int
    ref: str
    kind: CallKind
    name: str
    digest: int
    outcome: RecordedCall.Outcome
    entry: int
    output: str
    reason: str
    compensation: bool
    compensated_by: str
    changed_arguments: bool
    cleanup: bool
    def __init__(self, id: _Optional[int] = ..., ref: _Optional[str] = ..., kind: _Optional[_Union[CallKind, str]] = ..., name: _Optional[str] = ..., digest: _Optional[int] = ..., outcome: _Optional[_Union[RecordedCall.Outcome, str]] = ..., entry: _Optional[int] = ..., output: _Optional[str] = ..., reason: _Optional[str] = ..., compensation: bool = ..., compensated_by: _Optional[str] = ..., changed_arguments: bool = ..., cleanup: bool = ...) -> None: ...

class Journal(_message.Message):
    __slots__ = ("task_id", "entries", "calls", "next")
    TASK_ID_FIELD_NUMBER: _ClassVar[int]
    ENTRIES_FIELD_NUMBER: _ClassVar[int]
    CALLS_FIELD_NUMBER: _ClassVar[int]
    NEXT_FIELD_NUMBER: _ClassVar[int]
    task_id: str
    entries: int
    calls: _containers.RepeatedCompositeFieldContainer[RecordedCall]
    next: int
    def __init__(self, task_id: _Optional[str] = ..., entries: _Optional[int] = ..., calls: _Optional[_Iterable[_Union[RecordedCall, _Mapping]]] = ..., next: _Optional[int] = ...) -> None: ...

class AdvanceReport(_message.Message):
    __slots__ = ("known", "done", "calls", "drops", "suspend", "fail", "canceled", "protocol", "interrupts", "notes", "partial")
    KNOWN_FIELD_NUMBER: _ClassVar[int]
    DONE_FIELD_NUMBER: _ClassVar[int]
    CALLS_FIELD_NUMBER: _ClassVar[int]
    DROPS_FIELD_NUMBER: _ClassVar[int]
    SUSPEND_FIELD_NUMBER: _ClassVar[int]
    RETURN_FIELD_NUMBER: _ClassVar[int]
    FAIL_FIELD_NUMBER: _ClassVar[int]
    CANCELED_FIELD_NUMBER: _ClassVar[int]
    CONTINUE_FIELD_NUMBER: _ClassVar[int]
    PROTOCOL_FIELD_NUMBER: _ClassVar[int]
    INTERRUPTS_FIELD_NUMBER: _ClassVar[int]
    NOTES_FIELD_NUMBER: _ClassVar[int]
    PARTIAL_FIELD_NUMBER: _ClassVar[int]
    known: int
    done: StepResult
    calls: _containers.RepeatedCompositeFieldContainer[NewCall]
    drops: _containers.RepeatedScalarFieldContainer[str]
    suspend: SuspendFunction
    fail: FailFunction
    canceled: CancelFunction
    protocol: int
    interrupts: _containers.RepeatedScalarFieldContainer[str]
    notes: _containers.RepeatedCompositeFieldContainer[CallNote]
    partial: bool
    def __init__(self, known: _Optional[int] = ..., done: _Optional[_Union[StepResult, _Mapping]] = ..., calls: _Optional[_Iterable[_Union[NewCall, _Mapping]]] = ..., drops: _Optional[_Iterable[str]] = ..., suspend: _Optional[_Union[SuspendFunction, _Mapping]] = ..., fail: _Optional[_Union[FailFunction, _Mapping]] = ..., canceled: _Optional[_Union[CancelFunction, _Mapping]] = ..., protocol: _Optional[int] = ..., interrupts: _Optional[_Iterable[str]] = ..., notes: _Optional[_Iterable[_Union[CallNote, _Mapping]]] = ..., partial: bool = ..., **kwargs) -> None: ...

class CallNote(_message.Message):
    __slots__ = ("ref", "kind", "reason")
    class Kind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        KIND_UNSPECIFIED: _ClassVar[CallNote.Kind]
        CHANGED_ARGUMENTS: _ClassVar[CallNote.Kind]
        CLEANUP: _ClassVar[CallNote.Kind]
        REJECTED_SIGNAL: _ClassVar[CallNote.Kind]
        UNUSED: _ClassVar[CallNote.Kind]
    KIND_UNSPECIFIED: CallNote.Kind
    CHANGED_ARGUMENTS: CallNote.Kind
    CLEANUP: CallNote.Kind
    REJECTED_SIGNAL: CallNote.Kind
    UNUSED: CallNote.Kind
    REF_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    ref: str
    kind: CallNote.Kind
    reason: str
    def __init__(self, ref: _Optional[str] = ..., kind: _Optional[_Union[CallNote.Kind, str]] = ..., reason: _Optional[str] = ...) -> None: ...

class StepResult(_message.Message):
    __slots__ = ("task_id", "lease", "output")
    TASK_ID_FIELD_NUMBER: _ClassVar[int]
    LEASE_FIELD_NUMBER: _ClassVar[int]
    OUTPUT_FIELD_NUMBER: _ClassVar[int]
    task_id: str
    lease: int
    output: str
    def __init__(self, task_id: _Optional[str] = ..., lease: _Optional[int] = ..., output: _Optional[str] = ...) -> None: ...

class SuspendFunction(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class ReturnFunction(_message.Message):
    __slots__ = ("output",)
    OUTPUT_FIELD_NUMBER: _ClassVar[int]
    output: str
    def __init__(self, output: _Optional[str] = ...) -> None: ...

class FailFunction(_message.Message):
    __slots__ = ("reason", "output", "cause")
    REASON_FIELD_NUMBER: _ClassVar[int]
    OUTPUT_FIELD_NUMBER: _ClassVar[int]
    CAUSE_FIELD_NUMBER: _ClassVar[int]
    reason: str
    output: str
    cause: str
    def __init__(self, reason: _Optional[str] = ..., output: _Optional[str] = ..., cause: _Optional[str] = ...) -> None: ...

class CancelFunction(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class ContinueFunction(_message.Message):
    __slots__ = ("input", "compensations")
    class Compensations(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        HOLD: _ClassVar[ContinueFunction.Compensations]
        KEEP: _ClassVar[ContinueFunction.Compensations]
        DISCARD: _ClassVar[ContinueFunction.Compensations]
    HOLD: ContinueFunction.Compensations
    KEEP: ContinueFunction.Compensations
    DISCARD: ContinueFunction.Compensations
    INPUT_FIELD_NUMBER: _ClassVar[int]
    COMPENSATIONS_FIELD_NUMBER: _ClassVar[int]
    input: str
    compensations: ContinueFunction.Compensations
    def __init__(self, input: _Optional[str] = ..., compensations: _Optional[_Union[ContinueFunction.Compensations, str]] = ...) -> None: ...

class AdvanceResult(_message.Message):
    __slots__ = ("entries", "released", "calls")
    ENTRIES_FIELD_NUMBER: _ClassVar[int]
    RELEASED_FIELD_NUMBER: _ClassVar[int]
    CALLS_FIELD_NUMBER: _ClassVar[int]
    entries: int
    released: bool
    calls: _containers.RepeatedCompositeFieldContainer[CallReceipt]
    def __init__(self, entries: _Optional[int] = ..., released: bool = ..., calls: _Optional[_Iterable[_Union[CallReceipt, _Mapping]]] = ...) -> None: ...

class CallReceipt(_message.Message):
    __slots__ = ("id", "task_id", "lease", "response_millis", "idempotency_key", "traceparent")
    ID_FIELD_NUMBER: _ClassVar[int]
    TASK_ID_FIELD_NUMBER: _ClassVar[int]
    LEASE_FIELD_NUMBER: _ClassVar[int]
    RESPONSE_MILLIS_FIELD_NUMBER: _ClassVar[int]
    IDEMPOTENCY_KEY_FIELD_NUMBER: _ClassVar[int]
    TRACEPARENT_FIELD_NUMBER: _ClassVar[int]
    id: int
    task_id: str
    lease: int
    response_millis: int
    idempotency_key: str
    traceparent: str
    def __init__(self, id: _Optional[int] = ..., task_id: _Optional[str] = ..., lease: _Optional[int] = ..., response_millis: _Optional[int] = ..., idempotency_key: _Optional[str] = ..., traceparent: _Optional[str] = ...) -> None: ...

class ReadReport(_message.Message):
    __slots__ = ("above_entry", "protocol")
    FROM_FIELD_NUMBER: _ClassVar[int]
    ABOVE_ENTRY_FIELD_NUMBER: _ClassVar[int]
    PROTOCOL_FIELD_NUMBER: _ClassVar[int]
    above_entry: int
    protocol: int
    def __init__(self, above_entry: _Optional[int] = ..., protocol: _Optional[int] = ..., **kwargs) -> None: ...
