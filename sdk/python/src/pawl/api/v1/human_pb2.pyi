from google.protobuf import timestamp_pb2 as _timestamp_pb2
from pawl.api.v1 import common_pb2 as _common_pb2
from pawl.api.v1 import task_pb2 as _task_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Iterable as _Iterable, Mapping as _Mapping, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class HumanTask(_message.Message):
    __slots__ = ("task", "definition", "title", "assignee", "escalates", "next_assignee", "overdue", "schema", "due", "problems")
    TASK_FIELD_NUMBER: _ClassVar[int]
    DEFINITION_FIELD_NUMBER: _ClassVar[int]
    TITLE_FIELD_NUMBER: _ClassVar[int]
    ASSIGNEE_FIELD_NUMBER: _ClassVar[int]
    ESCALATES_FIELD_NUMBER: _ClassVar[int]
    NEXT_ASSIGNEE_FIELD_NUMBER: _ClassVar[int]
    OVERDUE_FIELD_NUMBER: _ClassVar[int]
    SCHEMA_FIELD_NUMBER: _ClassVar[int]
    DUE_FIELD_NUMBER: _ClassVar[int]
    PROBLEMS_FIELD_NUMBER: _ClassVar[int]
    task: _task_pb2.Task
    definition: str
    title: str
    assignee: str
    escalates: _timestamp_pb2.Timestamp
    next_assignee: str
    overdue: bool
    schema: str
    due: _timestamp_pb2.Timestamp
    problems: _containers.RepeatedCompositeFieldContainer[_common_pb2.Problem]
    def __init__(self, task: _Optional[_Union[_task_pb2.Task, _Mapping]] = ..., definition: _Optional[str] = ..., title: _Optional[str] = ..., assignee: _Optional[str] = ..., escalates: _Optional[_Union[_timestamp_pb2.Timestamp, _Mapping]] = ..., next_assignee: _Optional[str] = ..., overdue: bool = ..., schema: _Optional[str] = ..., due: _Optional[_Union[_timestamp_pb2.Timestamp, _Mapping]] = ..., problems: _Optional[_Iterable[_Union[_common_pb2.Problem, _Mapping]]] = ...) -> None: ...

class ListHumanTasksRequest(_message.Message):
    __slots__ = ("assignee", "limit", "cursor", "read")
    ASSIGNEE_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    READ_FIELD_NUMBER: _ClassVar[int]
    assignee: str
    limit: int
    cursor: str
    read: _common_pb2.Read
    def __init__(self, assignee: _Optional[str] = ..., limit: _Optional[int] = ..., cursor: _Optional[str] = ..., read: _Optional[_Union[_common_pb2.Read, _Mapping]] = ...) -> None: ...

class ListHumanTasksResponse(_message.Message):
    __slots__ = ("tasks", "next", "position")
    TASKS_FIELD_NUMBER: _ClassVar[int]
    NEXT_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    tasks: _containers.RepeatedCompositeFieldContainer[HumanTask]
    next: str
    position: str
    def __init__(self, tasks: _Optional[_Iterable[_Union[HumanTask, _Mapping]]] = ..., next: _Optional[str] = ..., position: _Optional[str] = ...) -> None: ...

class AssignHumanTaskRequest(_message.Message):
    __slots__ = ("task_id", "assignee", "reason", "request_id")
    TASK_ID_FIELD_NUMBER: _ClassVar[int]
    ASSIGNEE_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    task_id: str
    assignee: str
    reason: str
    request_id: str
    def __init__(self, task_id: _Optional[str] = ..., assignee: _Optional[str] = ..., reason: _Optional[str] = ..., request_id: _Optional[str] = ...) -> None: ...

class AssignHumanTaskResponse(_message.Message):
    __slots__ = ("position",)
    POSITION_FIELD_NUMBER: _ClassVar[int]
    position: str
    def __init__(self, position: _Optional[str] = ...) -> None: ...

class EscalateHumanTaskRequest(_message.Message):
    __slots__ = ("task_id", "reason", "request_id")
    TASK_ID_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    task_id: str
    reason: str
    request_id: str
    def __init__(self, task_id: _Optional[str] = ..., reason: _Optional[str] = ..., request_id: _Optional[str] = ...) -> None: ...

class EscalateHumanTaskResponse(_message.Message):
    __slots__ = ("assignee", "position")
    ASSIGNEE_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    assignee: str
    position: str
    def __init__(self, assignee: _Optional[str] = ..., position: _Optional[str] = ...) -> None: ...
