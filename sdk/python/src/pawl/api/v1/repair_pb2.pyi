from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Iterable as _Iterable, Mapping as _Mapping, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class RepairPlan(_message.Message):
    __slots__ = ("digest", "needs_confirmation", "groups", "incomplete", "summary", "execution_id", "notes", "warnings")
    DIGEST_FIELD_NUMBER: _ClassVar[int]
    NEEDS_CONFIRMATION_FIELD_NUMBER: _ClassVar[int]
    GROUPS_FIELD_NUMBER: _ClassVar[int]
    INCOMPLETE_FIELD_NUMBER: _ClassVar[int]
    SUMMARY_FIELD_NUMBER: _ClassVar[int]
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    NOTES_FIELD_NUMBER: _ClassVar[int]
    WARNINGS_FIELD_NUMBER: _ClassVar[int]
    digest: str
    needs_confirmation: bool
    groups: _containers.RepeatedCompositeFieldContainer[RepairGroup]
    incomplete: bool
    summary: str
    execution_id: str
    notes: _containers.RepeatedScalarFieldContainer[str]
    warnings: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, digest: _Optional[str] = ..., needs_confirmation: bool = ..., groups: _Optional[_Iterable[_Union[RepairGroup, _Mapping]]] = ..., incomplete: bool = ..., summary: _Optional[str] = ..., execution_id: _Optional[str] = ..., notes: _Optional[_Iterable[str]] = ..., warnings: _Optional[_Iterable[str]] = ...) -> None: ...

class RepairGroup(_message.Message):
    __slots__ = ("action", "name", "definition", "count", "calls", "needs_confirmation", "strict")
    class Action(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        ACTION_UNSPECIFIED: _ClassVar[RepairGroup.Action]
        KEEP: _ClassVar[RepairGroup.Action]
        SAME_KEY: _ClassVar[RepairGroup.Action]
        NEW_KEY: _ClassVar[RepairGroup.Action]
        AFTER_FAILURE: _ClassVar[RepairGroup.Action]
        REDELIVER: _ClassVar[RepairGroup.Action]
        DISCARD: _ClassVar[RepairGroup.Action]
    ACTION_UNSPECIFIED: RepairGroup.Action
    KEEP: RepairGroup.Action
    SAME_KEY: RepairGroup.Action
    NEW_KEY: RepairGroup.Action
    AFTER_FAILURE: RepairGroup.Action
    REDELIVER: RepairGroup.Action
    DISCARD: RepairGroup.Action
    ACTION_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    DEFINITION_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    CALLS_FIELD_NUMBER: _ClassVar[int]
    NEEDS_CONFIRMATION_FIELD_NUMBER: _ClassVar[int]
    STRICT_FIELD_NUMBER: _ClassVar[int]
    action: RepairGroup.Action
    name: str
    definition: str
    count: int
    calls: _containers.RepeatedCompositeFieldContainer[PlannedCall]
    needs_confirmation: bool
    strict: bool
    def __init__(self, action: _Optional[_Union[RepairGroup.Action, str]] = ..., name: _Optional[str] = ..., definition: _Optional[str] = ..., count: _Optional[int] = ..., calls: _Optional[_Iterable[_Union[PlannedCall, _Mapping]]] = ..., needs_confirmation: bool = ..., strict: bool = ...) -> None: ...

class PlannedCall(_message.Message):
    __slots__ = ("ref", "task_id", "outcome")
    class Outcome(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        OUTCOME_UNSPECIFIED: _ClassVar[PlannedCall.Outcome]
        COMPLETED: _ClassVar[PlannedCall.Outcome]
        FAILED: _ClassVar[PlannedCall.Outcome]
        UNKNOWN: _ClassVar[PlannedCall.Outcome]
        NOT_STARTED: _ClassVar[PlannedCall.Outcome]
    OUTCOME_UNSPECIFIED: PlannedCall.Outcome
    COMPLETED: PlannedCall.Outcome
    FAILED: PlannedCall.Outcome
    UNKNOWN: PlannedCall.Outcome
    NOT_STARTED: PlannedCall.Outcome
    REF_FIELD_NUMBER: _ClassVar[int]
    TASK_ID_FIELD_NUMBER: _ClassVar[int]
    OUTCOME_FIELD_NUMBER: _ClassVar[int]
    ref: str
    task_id: str
    outcome: PlannedCall.Outcome
    def __init__(self, ref: _Optional[str] = ..., task_id: _Optional[str] = ..., outcome: _Optional[_Union[PlannedCall.Outcome, str]] = ...) -> None: ...
