from google.protobuf import timestamp_pb2 as _timestamp_pb2
from pawl.api.v1 import common_pb2 as _common_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Iterable as _Iterable, Mapping as _Mapping, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class EntityType(_message.Message):
    __slots__ = ("name", "methods", "count")
    NAME_FIELD_NUMBER: _ClassVar[int]
    METHODS_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    name: str
    methods: _containers.RepeatedScalarFieldContainer[str]
    count: int
    def __init__(self, name: _Optional[str] = ..., methods: _Optional[_Iterable[str]] = ..., count: _Optional[int] = ...) -> None: ...

class Entity(_message.Message):
    __slots__ = ("type", "key", "state", "revision", "updated", "running", "waiting", "waiting_count")
    TYPE_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    UPDATED_FIELD_NUMBER: _ClassVar[int]
    RUNNING_FIELD_NUMBER: _ClassVar[int]
    WAITING_FIELD_NUMBER: _ClassVar[int]
    WAITING_COUNT_FIELD_NUMBER: _ClassVar[int]
    type: str
    key: str
    state: str
    revision: int
    updated: _timestamp_pb2.Timestamp
    running: EntityCall
    waiting: _containers.RepeatedCompositeFieldContainer[EntityCall]
    waiting_count: int
    def __init__(self, type: _Optional[str] = ..., key: _Optional[str] = ..., state: _Optional[str] = ..., revision: _Optional[int] = ..., updated: _Optional[_Union[_timestamp_pb2.Timestamp, _Mapping]] = ..., running: _Optional[_Union[EntityCall, _Mapping]] = ..., waiting: _Optional[_Iterable[_Union[EntityCall, _Mapping]]] = ..., waiting_count: _Optional[int] = ...) -> None: ...

class EntityCall(_message.Message):
    __slots__ = ("execution_id", "method", "created")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    METHOD_FIELD_NUMBER: _ClassVar[int]
    CREATED_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    method: str
    created: _timestamp_pb2.Timestamp
    def __init__(self, execution_id: _Optional[str] = ..., method: _Optional[str] = ..., created: _Optional[_Union[_timestamp_pb2.Timestamp, _Mapping]] = ...) -> None: ...

class ListEntityTypesRequest(_message.Message):
    __slots__ = ("read",)
    READ_FIELD_NUMBER: _ClassVar[int]
    read: _common_pb2.Read
    def __init__(self, read: _Optional[_Union[_common_pb2.Read, _Mapping]] = ...) -> None: ...

class ListEntityTypesResponse(_message.Message):
    __slots__ = ("types", "position")
    TYPES_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    types: _containers.RepeatedCompositeFieldContainer[EntityType]
    position: str
    def __init__(self, types: _Optional[_Iterable[_Union[EntityType, _Mapping]]] = ..., position: _Optional[str] = ...) -> None: ...

class GetEntityRequest(_message.Message):
    __slots__ = ("type", "key", "read")
    TYPE_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    READ_FIELD_NUMBER: _ClassVar[int]
    type: str
    key: str
    read: _common_pb2.Read
    def __init__(self, type: _Optional[str] = ..., key: _Optional[str] = ..., read: _Optional[_Union[_common_pb2.Read, _Mapping]] = ...) -> None: ...

class GetEntityResponse(_message.Message):
    __slots__ = ("entity", "position")
    ENTITY_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    entity: Entity
    position: str
    def __init__(self, entity: _Optional[_Union[Entity, _Mapping]] = ..., position: _Optional[str] = ...) -> None: ...

class ListEntitiesRequest(_message.Message):
    __slots__ = ("type", "prefix", "cursor", "limit", "read")
    TYPE_FIELD_NUMBER: _ClassVar[int]
    PREFIX_FIELD_NUMBER: _ClassVar[int]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    READ_FIELD_NUMBER: _ClassVar[int]
    type: str
    prefix: str
    cursor: str
    limit: int
    read: _common_pb2.Read
    def __init__(self, type: _Optional[str] = ..., prefix: _Optional[str] = ..., cursor: _Optional[str] = ..., limit: _Optional[int] = ..., read: _Optional[_Union[_common_pb2.Read, _Mapping]] = ...) -> None: ...

class ListEntitiesResponse(_message.Message):
    __slots__ = ("entities", "next", "position")
    ENTITIES_FIELD_NUMBER: _ClassVar[int]
    NEXT_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    entities: _containers.RepeatedCompositeFieldContainer[Entity]
    next: str
    position: str
    def __init__(self, entities: _Optional[_Iterable[_Union[Entity, _Mapping]]] = ..., next: _Optional[str] = ..., position: _Optional[str] = ...) -> None: ...

class SetEntityRequest(_message.Message):
    __slots__ = ("type", "key", "state", "if_revision", "request_id")
    TYPE_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    IF_REVISION_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    type: str
    key: str
    state: str
    if_revision: int
    request_id: str
    def __init__(self, type: _Optional[str] = ..., key: _Optional[str] = ..., state: _Optional[str] = ..., if_revision: _Optional[int] = ..., request_id: _Optional[str] = ...) -> None: ...

class SetEntityResponse(_message.Message):
    __slots__ = ("position",)
    POSITION_FIELD_NUMBER: _ClassVar[int]
    position: str
    def __init__(self, position: _Optional[str] = ...) -> None: ...

class DeleteEntityRequest(_message.Message):
    __slots__ = ("type", "key", "if_revision", "request_id")
    TYPE_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    IF_REVISION_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    type: str
    key: str
    if_revision: int
    request_id: str
    def __init__(self, type: _Optional[str] = ..., key: _Optional[str] = ..., if_revision: _Optional[int] = ..., request_id: _Optional[str] = ...) -> None: ...

class DeleteEntityResponse(_message.Message):
    __slots__ = ("position",)
    POSITION_FIELD_NUMBER: _ClassVar[int]
    position: str
    def __init__(self, position: _Optional[str] = ...) -> None: ...
