from google.protobuf import timestamp_pb2 as _timestamp_pb2
from pawl.api.v1 import common_pb2 as _common_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Iterable as _Iterable, Mapping as _Mapping, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class Policy(_message.Message):
    __slots__ = ("name", "revision", "created", "updated", "source", "task_types", "workflows", "key", "rules", "hold", "recounting", "usage", "description")
    NAME_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    CREATED_FIELD_NUMBER: _ClassVar[int]
    UPDATED_FIELD_NUMBER: _ClassVar[int]
    SOURCE_FIELD_NUMBER: _ClassVar[int]
    TASK_TYPES_FIELD_NUMBER: _ClassVar[int]
    WORKFLOWS_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    RULES_FIELD_NUMBER: _ClassVar[int]
    HOLD_FIELD_NUMBER: _ClassVar[int]
    RECOUNTING_FIELD_NUMBER: _ClassVar[int]
    USAGE_FIELD_NUMBER: _ClassVar[int]
    DESCRIPTION_FIELD_NUMBER: _ClassVar[int]
    name: str
    revision: int
    created: _timestamp_pb2.Timestamp
    updated: _timestamp_pb2.Timestamp
    source: str
    task_types: _containers.RepeatedScalarFieldContainer[str]
    workflows: _containers.RepeatedScalarFieldContainer[str]
    key: str
    rules: _containers.RepeatedScalarFieldContainer[str]
    hold: PolicyHold
    recounting: bool
    usage: PolicyUsage
    description: str
    def __init__(self, name: _Optional[str] = ..., revision: _Optional[int] = ..., created: _Optional[_Union[_timestamp_pb2.Timestamp, _Mapping]] = ..., updated: _Optional[_Union[_timestamp_pb2.Timestamp, _Mapping]] = ..., source: _Optional[str] = ..., task_types: _Optional[_Iterable[str]] = ..., workflows: _Optional[_Iterable[str]] = ..., key: _Optional[str] = ..., rules: _Optional[_Iterable[str]] = ..., hold: _Optional[_Union[PolicyHold, _Mapping]] = ..., recounting: bool = ..., usage: _Optional[_Union[PolicyUsage, _Mapping]] = ..., description: _Optional[str] = ...) -> None: ...

class PolicyUsage(_message.Message):
    __slots__ = ("running", "waiting", "keys", "open_breakers", "oldest_waiting_millis")
    RUNNING_FIELD_NUMBER: _ClassVar[int]
    WAITING_FIELD_NUMBER: _ClassVar[int]
    KEYS_FIELD_NUMBER: _ClassVar[int]
    OPEN_BREAKERS_FIELD_NUMBER: _ClassVar[int]
    OLDEST_WAITING_MILLIS_FIELD_NUMBER: _ClassVar[int]
    running: int
    waiting: int
    keys: int
    open_breakers: int
    oldest_waiting_millis: int
    def __init__(self, running: _Optional[int] = ..., waiting: _Optional[int] = ..., keys: _Optional[int] = ..., open_breakers: _Optional[int] = ..., oldest_waiting_millis: _Optional[int] = ...) -> None: ...

class PolicyHold(_message.Message):
    __slots__ = ("until", "by", "reason")
    UNTIL_FIELD_NUMBER: _ClassVar[int]
    BY_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    until: _timestamp_pb2.Timestamp
    by: str
    reason: str
    def __init__(self, until: _Optional[_Union[_timestamp_pb2.Timestamp, _Mapping]] = ..., by: _Optional[str] = ..., reason: _Optional[str] = ...) -> None: ...

class PolicyKey(_message.Message):
    __slots__ = ("key", "running", "waiting", "oldest_waiting_millis", "concurrency", "rate", "rate_seconds", "weight", "blocked", "until", "breaker", "failures", "results", "last_failed_worker", "hold", "reserve", "units_used")
    class Breaker(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        NONE: _ClassVar[PolicyKey.Breaker]
        CLOSED: _ClassVar[PolicyKey.Breaker]
        OPEN: _ClassVar[PolicyKey.Breaker]
        HALF_OPEN: _ClassVar[PolicyKey.Breaker]
    NONE: PolicyKey.Breaker
    CLOSED: PolicyKey.Breaker
    OPEN: PolicyKey.Breaker
    HALF_OPEN: PolicyKey.Breaker
    KEY_FIELD_NUMBER: _ClassVar[int]
    RUNNING_FIELD_NUMBER: _ClassVar[int]
    WAITING_FIELD_NUMBER: _ClassVar[int]
    OLDEST_WAITING_MILLIS_FIELD_NUMBER: _ClassVar[int]
    CONCURRENCY_FIELD_NUMBER: _ClassVar[int]
    RATE_FIELD_NUMBER: _ClassVar[int]
    RATE_SECONDS_FIELD_NUMBER: _ClassVar[int]
    WEIGHT_FIELD_NUMBER: _ClassVar[int]
    BLOCKED_FIELD_NUMBER: _ClassVar[int]
    UNTIL_FIELD_NUMBER: _ClassVar[int]
    BREAKER_FIELD_NUMBER: _ClassVar[int]
    FAILURES_FIELD_NUMBER: _ClassVar[int]
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    LAST_FAILED_WORKER_FIELD_NUMBER: _ClassVar[int]
    HOLD_FIELD_NUMBER: _ClassVar[int]
    RESERVE_FIELD_NUMBER: _ClassVar[int]
    UNITS_USED_FIELD_NUMBER: _ClassVar[int]
    key: str
    running: int
    waiting: int
    oldest_waiting_millis: int
    concurrency: int
    rate: int
    rate_seconds: int
    weight: int
    blocked: str
    until: _timestamp_pb2.Timestamp
    breaker: PolicyKey.Breaker
    failures: int
    results: int
    last_failed_worker: str
    hold: PolicyHold
    reserve: int
    units_used: int
    def __init__(self, key: _Optional[str] = ..., running: _Optional[int] = ..., waiting: _Optional[int] = ..., oldest_waiting_millis: _Optional[int] = ..., concurrency: _Optional[int] = ..., rate: _Optional[int] = ..., rate_seconds: _Optional[int] = ..., weight: _Optional[int] = ..., blocked: _Optional[str] = ..., until: _Optional[_Union[_timestamp_pb2.Timestamp, _Mapping]] = ..., breaker: _Optional[_Union[PolicyKey.Breaker, str]] = ..., failures: _Optional[int] = ..., results: _Optional[int] = ..., last_failed_worker: _Optional[str] = ..., hold: _Optional[_Union[PolicyHold, _Mapping]] = ..., reserve: _Optional[int] = ..., units_used: _Optional[int] = ...) -> None: ...

class FieldChange(_message.Message):
    __slots__ = ("path", "old_value", "new_value")
    PATH_FIELD_NUMBER: _ClassVar[int]
    OLD_VALUE_FIELD_NUMBER: _ClassVar[int]
    NEW_VALUE_FIELD_NUMBER: _ClassVar[int]
    path: str
    old_value: str
    new_value: str
    def __init__(self, path: _Optional[str] = ..., old_value: _Optional[str] = ..., new_value: _Optional[str] = ...) -> None: ...

class ChangePreview(_message.Message):
    __slots__ = ("diff", "diff_truncated", "tasks", "held", "released", "timed_out", "missing_key", "truncated", "keys")
    DIFF_FIELD_NUMBER: _ClassVar[int]
    DIFF_TRUNCATED_FIELD_NUMBER: _ClassVar[int]
    TASKS_FIELD_NUMBER: _ClassVar[int]
    HELD_FIELD_NUMBER: _ClassVar[int]
    RELEASED_FIELD_NUMBER: _ClassVar[int]
    TIMED_OUT_FIELD_NUMBER: _ClassVar[int]
    MISSING_KEY_FIELD_NUMBER: _ClassVar[int]
    TRUNCATED_FIELD_NUMBER: _ClassVar[int]
    KEYS_FIELD_NUMBER: _ClassVar[int]
    diff: _containers.RepeatedCompositeFieldContainer[FieldChange]
    diff_truncated: bool
    tasks: int
    held: int
    released: int
    timed_out: int
    missing_key: int
    truncated: bool
    keys: _containers.RepeatedCompositeFieldContainer[PolicyKey]
    def __init__(self, diff: _Optional[_Iterable[_Union[FieldChange, _Mapping]]] = ..., diff_truncated: bool = ..., tasks: _Optional[int] = ..., held: _Optional[int] = ..., released: _Optional[int] = ..., timed_out: _Optional[int] = ..., missing_key: _Optional[int] = ..., truncated: bool = ..., keys: _Optional[_Iterable[_Union[PolicyKey, _Mapping]]] = ...) -> None: ...

class ListPoliciesRequest(_message.Message):
    __slots__ = ("read",)
    READ_FIELD_NUMBER: _ClassVar[int]
    read: _common_pb2.Read
    def __init__(self, read: _Optional[_Union[_common_pb2.Read, _Mapping]] = ...) -> None: ...

class ListPoliciesResponse(_message.Message):
    __slots__ = ("policies", "position")
    POLICIES_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    policies: _containers.RepeatedCompositeFieldContainer[Policy]
    position: str
    def __init__(self, policies: _Optional[_Iterable[_Union[Policy, _Mapping]]] = ..., position: _Optional[str] = ...) -> None: ...

class GetPolicyRequest(_message.Message):
    __slots__ = ("name", "read")
    NAME_FIELD_NUMBER: _ClassVar[int]
    READ_FIELD_NUMBER: _ClassVar[int]
    name: str
    read: _common_pb2.Read
    def __init__(self, name: _Optional[str] = ..., read: _Optional[_Union[_common_pb2.Read, _Mapping]] = ...) -> None: ...

class GetPolicyResponse(_message.Message):
    __slots__ = ("policy", "position")
    POLICY_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    policy: Policy
    position: str
    def __init__(self, policy: _Optional[_Union[Policy, _Mapping]] = ..., position: _Optional[str] = ...) -> None: ...

class DeletePolicyRequest(_message.Message):
    __slots__ = ("name", "request_id", "if_revision", "reason", "dry_run")
    NAME_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    IF_REVISION_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    DRY_RUN_FIELD_NUMBER: _ClassVar[int]
    name: str
    request_id: str
    if_revision: int
    reason: str
    dry_run: bool
    def __init__(self, name: _Optional[str] = ..., request_id: _Optional[str] = ..., if_revision: _Optional[int] = ..., reason: _Optional[str] = ..., dry_run: bool = ...) -> None: ...

class DeletePolicyResponse(_message.Message):
    __slots__ = ("position", "revision", "preview")
    POSITION_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    PREVIEW_FIELD_NUMBER: _ClassVar[int]
    position: str
    revision: int
    preview: ChangePreview
    def __init__(self, position: _Optional[str] = ..., revision: _Optional[int] = ..., preview: _Optional[_Union[ChangePreview, _Mapping]] = ...) -> None: ...

class ListPolicyKeysRequest(_message.Message):
    __slots__ = ("name", "key", "limit", "read")
    NAME_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    READ_FIELD_NUMBER: _ClassVar[int]
    name: str
    key: str
    limit: int
    read: _common_pb2.Read
    def __init__(self, name: _Optional[str] = ..., key: _Optional[str] = ..., limit: _Optional[int] = ..., read: _Optional[_Union[_common_pb2.Read, _Mapping]] = ...) -> None: ...

class ListPolicyKeysResponse(_message.Message):
    __slots__ = ("keys", "more", "position")
    KEYS_FIELD_NUMBER: _ClassVar[int]
    MORE_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    keys: _containers.RepeatedCompositeFieldContainer[PolicyKey]
    more: bool
    position: str
    def __init__(self, keys: _Optional[_Iterable[_Union[PolicyKey, _Mapping]]] = ..., more: bool = ..., position: _Optional[str] = ...) -> None: ...

class OpenPolicyRequest(_message.Message):
    __slots__ = ("name", "key", "hold_millis", "reason", "request_id")
    NAME_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    HOLD_MILLIS_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    name: str
    key: str
    hold_millis: int
    reason: str
    request_id: str
    def __init__(self, name: _Optional[str] = ..., key: _Optional[str] = ..., hold_millis: _Optional[int] = ..., reason: _Optional[str] = ..., request_id: _Optional[str] = ...) -> None: ...

class OpenPolicyResponse(_message.Message):
    __slots__ = ("position",)
    POSITION_FIELD_NUMBER: _ClassVar[int]
    position: str
    def __init__(self, position: _Optional[str] = ...) -> None: ...

class ClosePolicyRequest(_message.Message):
    __slots__ = ("name", "key", "reason", "request_id", "keep_keys")
    NAME_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    KEEP_KEYS_FIELD_NUMBER: _ClassVar[int]
    name: str
    key: str
    reason: str
    request_id: str
    keep_keys: bool
    def __init__(self, name: _Optional[str] = ..., key: _Optional[str] = ..., reason: _Optional[str] = ..., request_id: _Optional[str] = ..., keep_keys: bool = ...) -> None: ...

class ClosePolicyResponse(_message.Message):
    __slots__ = ("position",)
    POSITION_FIELD_NUMBER: _ClassVar[int]
    position: str
    def __init__(self, position: _Optional[str] = ...) -> None: ...
