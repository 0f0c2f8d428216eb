from google.protobuf import timestamp_pb2 as _timestamp_pb2
from pawl.api.v1 import common_pb2 as _common_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Iterable as _Iterable, Mapping as _Mapping, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class PutMode(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    PUT_ALWAYS: _ClassVar[PutMode]
    PUT_NEW: _ClassVar[PutMode]
    PUT_REPLACE: _ClassVar[PutMode]
PUT_ALWAYS: PutMode
PUT_NEW: PutMode
PUT_REPLACE: PutMode

class EventHandler(_message.Message):
    __slots__ = ("name", "event", "active", "source", "created", "updated")
    NAME_FIELD_NUMBER: _ClassVar[int]
    EVENT_FIELD_NUMBER: _ClassVar[int]
    ACTIVE_FIELD_NUMBER: _ClassVar[int]
    SOURCE_FIELD_NUMBER: _ClassVar[int]
    CREATED_FIELD_NUMBER: _ClassVar[int]
    UPDATED_FIELD_NUMBER: _ClassVar[int]
    name: str
    event: str
    active: bool
    source: str
    created: _timestamp_pb2.Timestamp
    updated: _timestamp_pb2.Timestamp
    def __init__(self, name: _Optional[str] = ..., event: _Optional[str] = ..., active: bool = ..., source: _Optional[str] = ..., created: _Optional[_Union[_timestamp_pb2.Timestamp, _Mapping]] = ..., updated: _Optional[_Union[_timestamp_pb2.Timestamp, _Mapping]] = ...) -> None: ...

class PutHandlerRequest(_message.Message):
    __slots__ = ("source", "mode", "request_id")
    SOURCE_FIELD_NUMBER: _ClassVar[int]
    MODE_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    source: str
    mode: PutMode
    request_id: str
    def __init__(self, source: _Optional[str] = ..., mode: _Optional[_Union[PutMode, str]] = ..., request_id: _Optional[str] = ...) -> None: ...

class PutHandlerResponse(_message.Message):
    __slots__ = ("name", "position")
    NAME_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    name: str
    position: str
    def __init__(self, name: _Optional[str] = ..., position: _Optional[str] = ...) -> None: ...

class GetHandlerRequest(_message.Message):
    __slots__ = ("name", "read")
    NAME_FIELD_NUMBER: _ClassVar[int]
    READ_FIELD_NUMBER: _ClassVar[int]
    name: str
    read: _common_pb2.Read
    def __init__(self, name: _Optional[str] = ..., read: _Optional[_Union[_common_pb2.Read, _Mapping]] = ...) -> None: ...

class GetHandlerResponse(_message.Message):
    __slots__ = ("handler", "position")
    HANDLER_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    handler: EventHandler
    position: str
    def __init__(self, handler: _Optional[_Union[EventHandler, _Mapping]] = ..., position: _Optional[str] = ...) -> None: ...

class ListHandlersRequest(_message.Message):
    __slots__ = ("event", "active_only", "read")
    EVENT_FIELD_NUMBER: _ClassVar[int]
    ACTIVE_ONLY_FIELD_NUMBER: _ClassVar[int]
    READ_FIELD_NUMBER: _ClassVar[int]
    event: str
    active_only: bool
    read: _common_pb2.Read
    def __init__(self, event: _Optional[str] = ..., active_only: bool = ..., read: _Optional[_Union[_common_pb2.Read, _Mapping]] = ...) -> None: ...

class ListHandlersResponse(_message.Message):
    __slots__ = ("handlers", "position")
    HANDLERS_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    handlers: _containers.RepeatedCompositeFieldContainer[EventHandler]
    position: str
    def __init__(self, handlers: _Optional[_Iterable[_Union[EventHandler, _Mapping]]] = ..., position: _Optional[str] = ...) -> None: ...

class DeleteHandlerRequest(_message.Message):
    __slots__ = ("name", "request_id")
    NAME_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    name: str
    request_id: str
    def __init__(self, name: _Optional[str] = ..., request_id: _Optional[str] = ...) -> None: ...

class DeleteHandlerResponse(_message.Message):
    __slots__ = ("position",)
    POSITION_FIELD_NUMBER: _ClassVar[int]
    position: str
    def __init__(self, position: _Optional[str] = ...) -> None: ...

class PublishRequest(_message.Message):
    __slots__ = ("event", "message_id", "payload")
    EVENT_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_ID_FIELD_NUMBER: _ClassVar[int]
    PAYLOAD_FIELD_NUMBER: _ClassVar[int]
    event: str
    message_id: str
    payload: str
    def __init__(self, event: _Optional[str] = ..., message_id: _Optional[str] = ..., payload: _Optional[str] = ...) -> None: ...

class PublishResponse(_message.Message):
    __slots__ = ("message_id", "repeated", "position", "warning")
    MESSAGE_ID_FIELD_NUMBER: _ClassVar[int]
    REPEATED_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    WARNING_FIELD_NUMBER: _ClassVar[int]
    message_id: str
    repeated: bool
    position: str
    warning: str
    def __init__(self, message_id: _Optional[str] = ..., repeated: bool = ..., position: _Optional[str] = ..., warning: _Optional[str] = ...) -> None: ...

class HandledEvent(_message.Message):
    __slots__ = ("id", "message_id", "name", "event", "created", "status", "action", "output")
    class Status(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        UNKNOWN: _ClassVar[HandledEvent.Status]
        IN_PROGRESS: _ClassVar[HandledEvent.Status]
        COMPLETED: _ClassVar[HandledEvent.Status]
        FAILED: _ClassVar[HandledEvent.Status]
        SKIPPED: _ClassVar[HandledEvent.Status]
    UNKNOWN: HandledEvent.Status
    IN_PROGRESS: HandledEvent.Status
    COMPLETED: HandledEvent.Status
    FAILED: HandledEvent.Status
    SKIPPED: HandledEvent.Status
    ID_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_ID_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    EVENT_FIELD_NUMBER: _ClassVar[int]
    CREATED_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    ACTION_FIELD_NUMBER: _ClassVar[int]
    OUTPUT_FIELD_NUMBER: _ClassVar[int]
    id: str
    message_id: str
    name: str
    event: str
    created: _timestamp_pb2.Timestamp
    status: HandledEvent.Status
    action: str
    output: str
    def __init__(self, id: _Optional[str] = ..., message_id: _Optional[str] = ..., name: _Optional[str] = ..., event: _Optional[str] = ..., created: _Optional[_Union[_timestamp_pb2.Timestamp, _Mapping]] = ..., status: _Optional[_Union[HandledEvent.Status, str]] = ..., action: _Optional[str] = ..., output: _Optional[str] = ...) -> None: ...

class ListHandledRequest(_message.Message):
    __slots__ = ("event", "name", "message_id", "limit", "read")
    EVENT_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_ID_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    READ_FIELD_NUMBER: _ClassVar[int]
    event: str
    name: str
    message_id: str
    limit: int
    read: _common_pb2.Read
    def __init__(self, event: _Optional[str] = ..., name: _Optional[str] = ..., message_id: _Optional[str] = ..., limit: _Optional[int] = ..., read: _Optional[_Union[_common_pb2.Read, _Mapping]] = ...) -> None: ...

class ListHandledResponse(_message.Message):
    __slots__ = ("handled", "position")
    HANDLED_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    handled: _containers.RepeatedCompositeFieldContainer[HandledEvent]
    position: str
    def __init__(self, handled: _Optional[_Iterable[_Union[HandledEvent, _Mapping]]] = ..., position: _Optional[str] = ...) -> None: ...

class Webhook(_message.Message):
    __slots__ = ("name", "source", "created", "updated")
    NAME_FIELD_NUMBER: _ClassVar[int]
    SOURCE_FIELD_NUMBER: _ClassVar[int]
    CREATED_FIELD_NUMBER: _ClassVar[int]
    UPDATED_FIELD_NUMBER: _ClassVar[int]
    name: str
    source: str
    created: _timestamp_pb2.Timestamp
    updated: _timestamp_pb2.Timestamp
    def __init__(self, name: _Optional[str] = ..., source: _Optional[str] = ..., created: _Optional[_Union[_timestamp_pb2.Timestamp, _Mapping]] = ..., updated: _Optional[_Union[_timestamp_pb2.Timestamp, _Mapping]] = ...) -> None: ...

class PutWebhookRequest(_message.Message):
    __slots__ = ("source", "request_id")
    SOURCE_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    source: str
    request_id: str
    def __init__(self, source: _Optional[str] = ..., request_id: _Optional[str] = ...) -> None: ...

class PutWebhookResponse(_message.Message):
    __slots__ = ("name", "position")
    NAME_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    name: str
    position: str
    def __init__(self, name: _Optional[str] = ..., position: _Optional[str] = ...) -> None: ...

class ListWebhooksRequest(_message.Message):
    __slots__ = ("read",)
    READ_FIELD_NUMBER: _ClassVar[int]
    read: _common_pb2.Read
    def __init__(self, read: _Optional[_Union[_common_pb2.Read, _Mapping]] = ...) -> None: ...

class ListWebhooksResponse(_message.Message):
    __slots__ = ("webhooks", "position")
    WEBHOOKS_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    webhooks: _containers.RepeatedCompositeFieldContainer[Webhook]
    position: str
    def __init__(self, webhooks: _Optional[_Iterable[_Union[Webhook, _Mapping]]] = ..., position: _Optional[str] = ...) -> None: ...

class DeleteWebhookRequest(_message.Message):
    __slots__ = ("name", "request_id")
    NAME_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    name: str
    request_id: str
    def __init__(self, name: _Optional[str] = ..., request_id: _Optional[str] = ...) -> None: ...

class DeleteWebhookResponse(_message.Message):
    __slots__ = ("position",)
    POSITION_FIELD_NUMBER: _ClassVar[int]
    position: str
    def __init__(self, position: _Optional[str] = ...) -> None: ...
