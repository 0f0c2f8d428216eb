from google.protobuf import timestamp_pb2 as _timestamp_pb2
from pawl.api.v1 import common_pb2 as _common_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Iterable as _Iterable, Mapping as _Mapping, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class AppendChunksRequest(_message.Message):
    __slots__ = ("task_id", "lease", "number", "chunks")
    TASK_ID_FIELD_NUMBER: _ClassVar[int]
    LEASE_FIELD_NUMBER: _ClassVar[int]
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    CHUNKS_FIELD_NUMBER: _ClassVar[int]
    task_id: str
    lease: int
    number: int
    chunks: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, task_id: _Optional[str] = ..., lease: _Optional[int] = ..., number: _Optional[int] = ..., chunks: _Optional[_Iterable[str]] = ...) -> None: ...

class AppendChunksResponse(_message.Message):
    __slots__ = ("position",)
    POSITION_FIELD_NUMBER: _ClassVar[int]
    position: str
    def __init__(self, position: _Optional[str] = ...) -> None: ...

class StreamExecutionRequest(_message.Message):
    __slots__ = ("execution_id", "after")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    AFTER_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    after: int
    def __init__(self, execution_id: _Optional[str] = ..., after: _Optional[int] = ...) -> None: ...

class StreamExecutionResponse(_message.Message):
    __slots__ = ("chunks", "ended", "status", "go_elsewhere")
    CHUNKS_FIELD_NUMBER: _ClassVar[int]
    ENDED_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    GO_ELSEWHERE_FIELD_NUMBER: _ClassVar[int]
    chunks: _containers.RepeatedCompositeFieldContainer[Chunk]
    ended: bool
    status: str
    go_elsewhere: _common_pb2.GoElsewhere
    def __init__(self, chunks: _Optional[_Iterable[_Union[Chunk, _Mapping]]] = ..., ended: bool = ..., status: _Optional[str] = ..., go_elsewhere: _Optional[_Union[_common_pb2.GoElsewhere, _Mapping]] = ...) -> None: ...

class Chunk(_message.Message):
    __slots__ = ("cursor", "task_id", "ref", "attempt", "first", "missed", "time", "data")
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    TASK_ID_FIELD_NUMBER: _ClassVar[int]
    REF_FIELD_NUMBER: _ClassVar[int]
    ATTEMPT_FIELD_NUMBER: _ClassVar[int]
    FIRST_FIELD_NUMBER: _ClassVar[int]
    MISSED_FIELD_NUMBER: _ClassVar[int]
    TIME_FIELD_NUMBER: _ClassVar[int]
    DATA_FIELD_NUMBER: _ClassVar[int]
    cursor: int
    task_id: str
    ref: str
    attempt: int
    first: bool
    missed: int
    time: _timestamp_pb2.Timestamp
    data: str
    def __init__(self, cursor: _Optional[int] = ..., task_id: _Optional[str] = ..., ref: _Optional[str] = ..., attempt: _Optional[int] = ..., first: bool = ..., missed: _Optional[int] = ..., time: _Optional[_Union[_timestamp_pb2.Timestamp, _Mapping]] = ..., data: _Optional[str] = ...) -> None: ...
