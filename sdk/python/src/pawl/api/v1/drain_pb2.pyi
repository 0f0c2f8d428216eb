from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Iterable as _Iterable, Mapping as _Mapping, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class ListBuildExecutionsRequest(_message.Message):
    __slots__ = ("name", "after")
    NAME_FIELD_NUMBER: _ClassVar[int]
    AFTER_FIELD_NUMBER: _ClassVar[int]
    name: str
    after: str
    def __init__(self, name: _Optional[str] = ..., after: _Optional[str] = ...) -> None: ...

class ListBuildExecutionsResponse(_message.Message):
    __slots__ = ("executions", "next")
    EXECUTIONS_FIELD_NUMBER: _ClassVar[int]
    NEXT_FIELD_NUMBER: _ClassVar[int]
    executions: _containers.RepeatedCompositeFieldContainer[DrainItem]
    next: str
    def __init__(self, executions: _Optional[_Iterable[_Union[DrainItem, _Mapping]]] = ..., next: _Optional[str] = ...) -> None: ...

class ReplayOnBuildRequest(_message.Message):
    __slots__ = ("execution_id", "target", "timeout_seconds")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    TARGET_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_SECONDS_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    target: str
    timeout_seconds: int
    def __init__(self, execution_id: _Optional[str] = ..., target: _Optional[str] = ..., timeout_seconds: _Optional[int] = ...) -> None: ...

class ReplayOnBuildResponse(_message.Message):
    __slots__ = ("item",)
    ITEM_FIELD_NUMBER: _ClassVar[int]
    item: DrainItem
    def __init__(self, item: _Optional[_Union[DrainItem, _Mapping]] = ...) -> None: ...

class DrainItem(_message.Message):
    __slots__ = ("execution_id", "definition", "status", "reason", "digest", "parent_id", "not_started")
    class Status(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        STATUS_UNSPECIFIED: _ClassVar[DrainItem.Status]
        MOVABLE: _ClassVar[DrainItem.Status]
        MOVED: _ClassVar[DrainItem.Status]
        DIFFERENT: _ClassVar[DrainItem.Status]
        REFUSED: _ClassVar[DrainItem.Status]
        ACTIVE: _ClassVar[DrainItem.Status]
        UNCHECKED: _ClassVar[DrainItem.Status]
    STATUS_UNSPECIFIED: DrainItem.Status
    MOVABLE: DrainItem.Status
    MOVED: DrainItem.Status
    DIFFERENT: DrainItem.Status
    REFUSED: DrainItem.Status
    ACTIVE: DrainItem.Status
    UNCHECKED: DrainItem.Status
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    DEFINITION_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    DIGEST_FIELD_NUMBER: _ClassVar[int]
    PARENT_ID_FIELD_NUMBER: _ClassVar[int]
    NOT_STARTED_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    definition: str
    status: DrainItem.Status
    reason: str
    digest: str
    parent_id: str
    not_started: bool
    def __init__(self, execution_id: _Optional[str] = ..., definition: _Optional[str] = ..., status: _Optional[_Union[DrainItem.Status, str]] = ..., reason: _Optional[str] = ..., digest: _Optional[str] = ..., parent_id: _Optional[str] = ..., not_started: bool = ...) -> None: ...

class DrainPlan(_message.Message):
    __slots__ = ("build", "target", "digest", "warning", "executions", "incomplete")
    BUILD_FIELD_NUMBER: _ClassVar[int]
    TARGET_FIELD_NUMBER: _ClassVar[int]
    DIGEST_FIELD_NUMBER: _ClassVar[int]
    WARNING_FIELD_NUMBER: _ClassVar[int]
    EXECUTIONS_FIELD_NUMBER: _ClassVar[int]
    INCOMPLETE_FIELD_NUMBER: _ClassVar[int]
    build: str
    target: str
    digest: str
    warning: str
    executions: _containers.RepeatedCompositeFieldContainer[DrainItem]
    incomplete: bool
    def __init__(self, build: _Optional[str] = ..., target: _Optional[str] = ..., digest: _Optional[str] = ..., warning: _Optional[str] = ..., executions: _Optional[_Iterable[_Union[DrainItem, _Mapping]]] = ..., incomplete: bool = ...) -> None: ...
