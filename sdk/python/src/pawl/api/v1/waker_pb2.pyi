from google.protobuf import timestamp_pb2 as _timestamp_pb2
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Mapping as _Mapping, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class Waker(_message.Message):
    __slots__ = ("sink", "max", "status_unknown", "invocations", "problem", "retry_at")
    SINK_FIELD_NUMBER: _ClassVar[int]
    MAX_FIELD_NUMBER: _ClassVar[int]
    STATUS_UNKNOWN_FIELD_NUMBER: _ClassVar[int]
    INVOCATIONS_FIELD_NUMBER: _ClassVar[int]
    PROBLEM_FIELD_NUMBER: _ClassVar[int]
    RETRY_AT_FIELD_NUMBER: _ClassVar[int]
    sink: str
    max: int
    status_unknown: bool
    invocations: int
    problem: str
    retry_at: _timestamp_pb2.Timestamp
    def __init__(self, sink: _Optional[str] = ..., max: _Optional[int] = ..., status_unknown: bool = ..., invocations: _Optional[int] = ..., problem: _Optional[str] = ..., retry_at: _Optional[_Union[_timestamp_pb2.Timestamp, _Mapping]] = ...) -> None: ...

class SetWakerRequest(_message.Message):
    __slots__ = ("name", "sink", "max", "request_id", "dry_run")
    NAME_FIELD_NUMBER: _ClassVar[int]
    SINK_FIELD_NUMBER: _ClassVar[int]
    MAX_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    DRY_RUN_FIELD_NUMBER: _ClassVar[int]
    name: str
    sink: str
    max: int
    request_id: str
    dry_run: bool
    def __init__(self, name: _Optional[str] = ..., sink: _Optional[str] = ..., max: _Optional[int] = ..., request_id: _Optional[str] = ..., dry_run: bool = ...) -> None: ...

class SetWakerResponse(_message.Message):
    __slots__ = ("position",)
    POSITION_FIELD_NUMBER: _ClassVar[int]
    position: str
    def __init__(self, position: _Optional[str] = ...) -> None: ...
