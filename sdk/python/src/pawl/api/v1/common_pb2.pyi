from pawl.api.v1 import repair_pb2 as _repair_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Iterable as _Iterable, Mapping as _Mapping, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class Read(_message.Message):
    __slots__ = ("consistency", "at_least")
    class Consistency(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        LINEARIZABLE: _ClassVar[Read.Consistency]
        STALE: _ClassVar[Read.Consistency]
    LINEARIZABLE: Read.Consistency
    STALE: Read.Consistency
    CONSISTENCY_FIELD_NUMBER: _ClassVar[int]
    AT_LEAST_FIELD_NUMBER: _ClassVar[int]
    consistency: Read.Consistency
    at_least: str
    def __init__(self, consistency: _Optional[_Union[Read.Consistency, str]] = ..., at_least: _Optional[str] = ...) -> None: ...

class ErrorDetail(_message.Message):
    __slots__ = ("code", "field", "problems", "execution_id", "task_id", "got_lease", "want_lease", "retry_after_millis", "leader_address", "definite", "message", "plan", "advice")
    CODE_FIELD_NUMBER: _ClassVar[int]
    FIELD_FIELD_NUMBER: _ClassVar[int]
    PROBLEMS_FIELD_NUMBER: _ClassVar[int]
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    TASK_ID_FIELD_NUMBER: _ClassVar[int]
    GOT_LEASE_FIELD_NUMBER: _ClassVar[int]
    WANT_LEASE_FIELD_NUMBER: _ClassVar[int]
    RETRY_AFTER_MILLIS_FIELD_NUMBER: _ClassVar[int]
    LEADER_ADDRESS_FIELD_NUMBER: _ClassVar[int]
    DEFINITE_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    PLAN_FIELD_NUMBER: _ClassVar[int]
    ADVICE_FIELD_NUMBER: _ClassVar[int]
    code: str
    field: str
    problems: _containers.RepeatedCompositeFieldContainer[Problem]
    execution_id: str
    task_id: str
    got_lease: int
    want_lease: int
    retry_after_millis: int
    leader_address: str
    definite: bool
    message: str
    plan: _repair_pb2.RepairPlan
    advice: _containers.RepeatedCompositeFieldContainer[Advice]
    def __init__(self, code: _Optional[str] = ..., field: _Optional[str] = ..., problems: _Optional[_Iterable[_Union[Problem, _Mapping]]] = ..., execution_id: _Optional[str] = ..., task_id: _Optional[str] = ..., got_lease: _Optional[int] = ..., want_lease: _Optional[int] = ..., retry_after_millis: _Optional[int] = ..., leader_address: _Optional[str] = ..., definite: bool = ..., message: _Optional[str] = ..., plan: _Optional[_Union[_repair_pb2.RepairPlan, _Mapping]] = ..., advice: _Optional[_Iterable[_Union[Advice, _Mapping]]] = ...) -> None: ...

class Advice(_message.Message):
    __slots__ = ("condition", "operation", "target", "arguments", "namespace", "command", "excerpt")
    CONDITION_FIELD_NUMBER: _ClassVar[int]
    OPERATION_FIELD_NUMBER: _ClassVar[int]
    TARGET_FIELD_NUMBER: _ClassVar[int]
    ARGUMENTS_FIELD_NUMBER: _ClassVar[int]
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    COMMAND_FIELD_NUMBER: _ClassVar[int]
    EXCERPT_FIELD_NUMBER: _ClassVar[int]
    condition: str
    operation: str
    target: str
    arguments: _containers.RepeatedCompositeFieldContainer[AdviceArgument]
    namespace: str
    command: str
    excerpt: str
    def __init__(self, condition: _Optional[str] = ..., operation: _Optional[str] = ..., target: _Optional[str] = ..., arguments: _Optional[_Iterable[_Union[AdviceArgument, _Mapping]]] = ..., namespace: _Optional[str] = ..., command: _Optional[str] = ..., excerpt: _Optional[str] = ...) -> None: ...

class AdviceArgument(_message.Message):
    __slots__ = ("name", "value", "placeholder")
    NAME_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    PLACEHOLDER_FIELD_NUMBER: _ClassVar[int]
    name: str
    value: str
    placeholder: str
    def __init__(self, name: _Optional[str] = ..., value: _Optional[str] = ..., placeholder: _Optional[str] = ...) -> None: ...

class Problem(_message.Message):
    __slots__ = ("path", "message")
    PATH_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    path: str
    message: str
    def __init__(self, path: _Optional[str] = ..., message: _Optional[str] = ...) -> None: ...

class GoElsewhere(_message.Message):
    __slots__ = ("reason", "leader_address")
    REASON_FIELD_NUMBER: _ClassVar[int]
    LEADER_ADDRESS_FIELD_NUMBER: _ClassVar[int]
    reason: str
    leader_address: str
    def __init__(self, reason: _Optional[str] = ..., leader_address: _Optional[str] = ...) -> None: ...
