from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class BranchLevel(_message.Message):
    __slots__ = ("id", "opened_after", "item", "items", "started_after")
    ID_FIELD_NUMBER: _ClassVar[int]
    OPENED_AFTER_FIELD_NUMBER: _ClassVar[int]
    ITEM_FIELD_NUMBER: _ClassVar[int]
    ITEMS_FIELD_NUMBER: _ClassVar[int]
    STARTED_AFTER_FIELD_NUMBER: _ClassVar[int]
    id: int
    opened_after: int
    item: int
    items: int
    started_after: int
    def __init__(self, id: _Optional[int] = ..., opened_after: _Optional[int] = ..., item: _Optional[int] = ..., items: _Optional[int] = ..., started_after: _Optional[int] = ...) -> None: ...

class UncertainCall(_message.Message):
    __slots__ = ("kind", "ref", "name", "task_id", "idempotency_key", "outcome")
    class Kind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        KIND_UNSPECIFIED: _ClassVar[UncertainCall.Kind]
        UNKNOWN_OUTCOME: _ClassVar[UncertainCall.Kind]
        ASSUMED_RETRY: _ClassVar[UncertainCall.Kind]
        DIFFERENT_INPUT: _ClassVar[UncertainCall.Kind]
        IGNORED_REPEAT: _ClassVar[UncertainCall.Kind]
        REFUSED_REPEAT: _ClassVar[UncertainCall.Kind]
        UNREAD_CALLBACK: _ClassVar[UncertainCall.Kind]
        REMAINING_EFFECT: _ClassVar[UncertainCall.Kind]
        UNDELIVERED: _ClassVar[UncertainCall.Kind]
        DISCARDED: _ClassVar[UncertainCall.Kind]
    KIND_UNSPECIFIED: UncertainCall.Kind
    UNKNOWN_OUTCOME: UncertainCall.Kind
    ASSUMED_RETRY: UncertainCall.Kind
    DIFFERENT_INPUT: UncertainCall.Kind
    IGNORED_REPEAT: UncertainCall.Kind
    REFUSED_REPEAT: UncertainCall.Kind
    UNREAD_CALLBACK: UncertainCall.Kind
    REMAINING_EFFECT: UncertainCall.Kind
    UNDELIVERED: UncertainCall.Kind
    DISCARDED: UncertainCall.Kind
    class Outcome(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        OUTCOME_UNSPECIFIED: _ClassVar[UncertainCall.Outcome]
        COMPLETED: _ClassVar[UncertainCall.Outcome]
        UNKNOWN: _ClassVar[UncertainCall.Outcome]
        POSSIBLY_UNDONE: _ClassVar[UncertainCall.Outcome]
    OUTCOME_UNSPECIFIED: UncertainCall.Outcome
    COMPLETED: UncertainCall.Outcome
    UNKNOWN: UncertainCall.Outcome
    POSSIBLY_UNDONE: UncertainCall.Outcome
    KIND_FIELD_NUMBER: _ClassVar[int]
    REF_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    TASK_ID_FIELD_NUMBER: _ClassVar[int]
    IDEMPOTENCY_KEY_FIELD_NUMBER: _ClassVar[int]
    OUTCOME_FIELD_NUMBER: _ClassVar[int]
    kind: UncertainCall.Kind
    ref: str
    name: str
    task_id: str
    idempotency_key: str
    outcome: UncertainCall.Outcome
    def __init__(self, kind: _Optional[_Union[UncertainCall.Kind, str]] = ..., ref: _Optional[str] = ..., name: _Optional[str] = ..., task_id: _Optional[str] = ..., idempotency_key: _Optional[str] = ..., outcome: _Optional[_Union[UncertainCall.Outcome, str]] = ...) -> None: ...
