from google.protobuf import timestamp_pb2 as _timestamp_pb2
from pawl.api.v1 import common_pb2 as _common_pb2
from pawl.api.v1 import execution_pb2 as _execution_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Iterable as _Iterable, Mapping as _Mapping, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class RetentionRule(_message.Message):
    __slots__ = ("definition", "status", "age_seconds", "number", "bytes")
    DEFINITION_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    AGE_SECONDS_FIELD_NUMBER: _ClassVar[int]
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    BYTES_FIELD_NUMBER: _ClassVar[int]
    definition: str
    status: _execution_pb2.Execution.Status
    age_seconds: int
    number: int
    bytes: int
    def __init__(self, definition: _Optional[str] = ..., status: _Optional[_Union[_execution_pb2.Execution.Status, str]] = ..., age_seconds: _Optional[int] = ..., number: _Optional[int] = ..., bytes: _Optional[int] = ...) -> None: ...

class ListRetentionRequest(_message.Message):
    __slots__ = ("read",)
    READ_FIELD_NUMBER: _ClassVar[int]
    read: _common_pb2.Read
    def __init__(self, read: _Optional[_Union[_common_pb2.Read, _Mapping]] = ...) -> None: ...

class ListRetentionResponse(_message.Message):
    __slots__ = ("rules", "memory_seconds", "position")
    RULES_FIELD_NUMBER: _ClassVar[int]
    MEMORY_SECONDS_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    rules: _containers.RepeatedCompositeFieldContainer[RetentionRule]
    memory_seconds: int
    position: str
    def __init__(self, rules: _Optional[_Iterable[_Union[RetentionRule, _Mapping]]] = ..., memory_seconds: _Optional[int] = ..., position: _Optional[str] = ...) -> None: ...

class SetRetentionRequest(_message.Message):
    __slots__ = ("rule", "dry_run", "request_id")
    RULE_FIELD_NUMBER: _ClassVar[int]
    DRY_RUN_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    rule: RetentionRule
    dry_run: bool
    request_id: str
    def __init__(self, rule: _Optional[_Union[RetentionRule, _Mapping]] = ..., dry_run: bool = ..., request_id: _Optional[str] = ...) -> None: ...

class SetRetentionResponse(_message.Message):
    __slots__ = ("executions", "bytes", "position", "incomplete")
    EXECUTIONS_FIELD_NUMBER: _ClassVar[int]
    BYTES_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    INCOMPLETE_FIELD_NUMBER: _ClassVar[int]
    executions: int
    bytes: int
    position: str
    incomplete: bool
    def __init__(self, executions: _Optional[int] = ..., bytes: _Optional[int] = ..., position: _Optional[str] = ..., incomplete: bool = ...) -> None: ...

class RemoveRetentionRequest(_message.Message):
    __slots__ = ("definition", "status", "dry_run", "request_id")
    DEFINITION_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    DRY_RUN_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    definition: str
    status: _execution_pb2.Execution.Status
    dry_run: bool
    request_id: str
    def __init__(self, definition: _Optional[str] = ..., status: _Optional[_Union[_execution_pb2.Execution.Status, str]] = ..., dry_run: bool = ..., request_id: _Optional[str] = ...) -> None: ...

class RemoveRetentionResponse(_message.Message):
    __slots__ = ("executions", "bytes", "position", "incomplete")
    EXECUTIONS_FIELD_NUMBER: _ClassVar[int]
    BYTES_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    INCOMPLETE_FIELD_NUMBER: _ClassVar[int]
    executions: int
    bytes: int
    position: str
    incomplete: bool
    def __init__(self, executions: _Optional[int] = ..., bytes: _Optional[int] = ..., position: _Optional[str] = ..., incomplete: bool = ...) -> None: ...

class SetMemoryRequest(_message.Message):
    __slots__ = ("seconds", "request_id")
    SECONDS_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    seconds: int
    request_id: str
    def __init__(self, seconds: _Optional[int] = ..., request_id: _Optional[str] = ...) -> None: ...

class SetMemoryResponse(_message.Message):
    __slots__ = ("position",)
    POSITION_FIELD_NUMBER: _ClassVar[int]
    position: str
    def __init__(self, position: _Optional[str] = ...) -> None: ...

class EraseRequest(_message.Message):
    __slots__ = ("dry_run", "position")
    DRY_RUN_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    dry_run: bool
    position: str
    def __init__(self, dry_run: bool = ..., position: _Optional[str] = ...) -> None: ...

class EraseResponse(_message.Message):
    __slots__ = ("nodes", "position")
    NODES_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    nodes: _containers.RepeatedCompositeFieldContainer[NodeErasure]
    position: str
    def __init__(self, nodes: _Optional[_Iterable[_Union[NodeErasure, _Mapping]]] = ..., position: _Optional[str] = ...) -> None: ...

class NodeErasure(_message.Message):
    __slots__ = ("node_id", "name", "client_address", "state", "error", "warnings", "erased_until", "old_directories")
    class State(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        STATE_UNSPECIFIED: _ClassVar[NodeErasure.State]
        READY: _ClassVar[NodeErasure.State]
        RUNNING: _ClassVar[NodeErasure.State]
        ERASED: _ClassVar[NodeErasure.State]
        FAILED: _ClassVar[NodeErasure.State]
        UNREACHABLE: _ClassVar[NodeErasure.State]
    STATE_UNSPECIFIED: NodeErasure.State
    READY: NodeErasure.State
    RUNNING: NodeErasure.State
    ERASED: NodeErasure.State
    FAILED: NodeErasure.State
    UNREACHABLE: NodeErasure.State
    NODE_ID_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    CLIENT_ADDRESS_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    WARNINGS_FIELD_NUMBER: _ClassVar[int]
    ERASED_UNTIL_FIELD_NUMBER: _ClassVar[int]
    OLD_DIRECTORIES_FIELD_NUMBER: _ClassVar[int]
    node_id: str
    name: str
    client_address: str
    state: NodeErasure.State
    error: str
    warnings: _containers.RepeatedScalarFieldContainer[str]
    erased_until: _timestamp_pb2.Timestamp
    old_directories: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, node_id: _Optional[str] = ..., name: _Optional[str] = ..., client_address: _Optional[str] = ..., state: _Optional[_Union[NodeErasure.State, str]] = ..., error: _Optional[str] = ..., warnings: _Optional[_Iterable[str]] = ..., erased_until: _Optional[_Union[_timestamp_pb2.Timestamp, _Mapping]] = ..., old_directories: _Optional[_Iterable[str]] = ...) -> None: ...
