from google.protobuf import timestamp_pb2 as _timestamp_pb2
from pawl.api.v1 import common_pb2 as _common_pb2
from pawl.api.v1 import drain_pb2 as _drain_pb2
from pawl.api.v1 import function_pb2 as _function_pb2
from pawl.api.v1 import waker_pb2 as _waker_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Iterable as _Iterable, Mapping as _Mapping, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class Build(_message.Message):
    __slots__ = ("name", "application", "status", "percent", "created", "promoted", "open_executions", "open_tasks", "workers", "functions", "steps", "unserved", "total", "recent", "recent_since", "drained", "previous", "unassigned", "blockers", "waker", "unhealthy", "misses_outside_calls", "stalls_truncated")
    class Status(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        STATUS_UNSPECIFIED: _ClassVar[Build.Status]
        REGISTERED: _ClassVar[Build.Status]
        CANARY: _ClassVar[Build.Status]
        CURRENT: _ClassVar[Build.Status]
        DRAINING: _ClassVar[Build.Status]
        DRAINED: _ClassVar[Build.Status]
    STATUS_UNSPECIFIED: Build.Status
    REGISTERED: Build.Status
    CANARY: Build.Status
    CURRENT: Build.Status
    DRAINING: Build.Status
    DRAINED: Build.Status
    NAME_FIELD_NUMBER: _ClassVar[int]
    APPLICATION_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    PERCENT_FIELD_NUMBER: _ClassVar[int]
    CREATED_FIELD_NUMBER: _ClassVar[int]
    PROMOTED_FIELD_NUMBER: _ClassVar[int]
    OPEN_EXECUTIONS_FIELD_NUMBER: _ClassVar[int]
    OPEN_TASKS_FIELD_NUMBER: _ClassVar[int]
    WORKERS_FIELD_NUMBER: _ClassVar[int]
    FUNCTIONS_FIELD_NUMBER: _ClassVar[int]
    STEPS_FIELD_NUMBER: _ClassVar[int]
    UNSERVED_FIELD_NUMBER: _ClassVar[int]
    TOTAL_FIELD_NUMBER: _ClassVar[int]
    RECENT_FIELD_NUMBER: _ClassVar[int]
    RECENT_SINCE_FIELD_NUMBER: _ClassVar[int]
    DRAINED_FIELD_NUMBER: _ClassVar[int]
    PREVIOUS_FIELD_NUMBER: _ClassVar[int]
    UNASSIGNED_FIELD_NUMBER: _ClassVar[int]
    BLOCKERS_FIELD_NUMBER: _ClassVar[int]
    WAKER_FIELD_NUMBER: _ClassVar[int]
    UNHEALTHY_FIELD_NUMBER: _ClassVar[int]
    MISSES_OUTSIDE_CALLS_FIELD_NUMBER: _ClassVar[int]
    STALLS_TRUNCATED_FIELD_NUMBER: _ClassVar[int]
    name: str
    application: str
    status: Build.Status
    percent: int
    created: _timestamp_pb2.Timestamp
    promoted: _timestamp_pb2.Timestamp
    open_executions: int
    open_tasks: int
    workers: _containers.RepeatedScalarFieldContainer[str]
    functions: _containers.RepeatedScalarFieldContainer[str]
    steps: _containers.RepeatedScalarFieldContainer[str]
    unserved: _containers.RepeatedScalarFieldContainer[str]
    total: BuildOutcomes
    recent: BuildOutcomes
    recent_since: _timestamp_pb2.Timestamp
    drained: bool
    previous: bool
    unassigned: int
    blockers: _containers.RepeatedScalarFieldContainer[str]
    waker: _waker_pb2.Waker
    unhealthy: bool
    misses_outside_calls: bool
    stalls_truncated: bool
    def __init__(self, name: _Optional[str] = ..., application: _Optional[str] = ..., status: _Optional[_Union[Build.Status, str]] = ..., percent: _Optional[int] = ..., created: _Optional[_Union[_timestamp_pb2.Timestamp, _Mapping]] = ..., promoted: _Optional[_Union[_timestamp_pb2.Timestamp, _Mapping]] = ..., open_executions: _Optional[int] = ..., open_tasks: _Optional[int] = ..., workers: _Optional[_Iterable[str]] = ..., functions: _Optional[_Iterable[str]] = ..., steps: _Optional[_Iterable[str]] = ..., unserved: _Optional[_Iterable[str]] = ..., total: _Optional[_Union[BuildOutcomes, _Mapping]] = ..., recent: _Optional[_Union[BuildOutcomes, _Mapping]] = ..., recent_since: _Optional[_Union[_timestamp_pb2.Timestamp, _Mapping]] = ..., drained: bool = ..., previous: bool = ..., unassigned: _Optional[int] = ..., blockers: _Optional[_Iterable[str]] = ..., waker: _Optional[_Union[_waker_pb2.Waker, _Mapping]] = ..., unhealthy: bool = ..., misses_outside_calls: bool = ..., stalls_truncated: bool = ...) -> None: ...

class BuildOutcomes(_message.Message):
    __slots__ = ("completed", "failed", "terminated", "failure_rate", "mean_duration_millis", "open", "stalled", "parked")
    COMPLETED_FIELD_NUMBER: _ClassVar[int]
    FAILED_FIELD_NUMBER: _ClassVar[int]
    TERMINATED_FIELD_NUMBER: _ClassVar[int]
    FAILURE_RATE_FIELD_NUMBER: _ClassVar[int]
    MEAN_DURATION_MILLIS_FIELD_NUMBER: _ClassVar[int]
    OPEN_FIELD_NUMBER: _ClassVar[int]
    STALLED_FIELD_NUMBER: _ClassVar[int]
    PARKED_FIELD_NUMBER: _ClassVar[int]
    completed: int
    failed: int
    terminated: int
    failure_rate: float
    mean_duration_millis: int
    open: int
    stalled: int
    parked: int
    def __init__(self, completed: _Optional[int] = ..., failed: _Optional[int] = ..., terminated: _Optional[int] = ..., failure_rate: _Optional[float] = ..., mean_duration_millis: _Optional[int] = ..., open: _Optional[int] = ..., stalled: _Optional[int] = ..., parked: _Optional[int] = ...) -> None: ...

class RegisterBuildRequest(_message.Message):
    __slots__ = ("name", "functions", "steps", "domain_steps")
    NAME_FIELD_NUMBER: _ClassVar[int]
    FUNCTIONS_FIELD_NUMBER: _ClassVar[int]
    STEPS_FIELD_NUMBER: _ClassVar[int]
    DOMAIN_STEPS_FIELD_NUMBER: _ClassVar[int]
    name: str
    functions: _containers.RepeatedCompositeFieldContainer[_function_pb2.RegisterFunctionRequest]
    steps: _containers.RepeatedCompositeFieldContainer[_function_pb2.StepDefaults]
    domain_steps: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, name: _Optional[str] = ..., functions: _Optional[_Iterable[_Union[_function_pb2.RegisterFunctionRequest, _Mapping]]] = ..., steps: _Optional[_Iterable[_Union[_function_pb2.StepDefaults, _Mapping]]] = ..., domain_steps: _Optional[_Iterable[str]] = ...) -> None: ...

class RegisterBuildResponse(_message.Message):
    __slots__ = ("status", "warnings", "position")
    STATUS_FIELD_NUMBER: _ClassVar[int]
    WARNINGS_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    status: Build.Status
    warnings: _containers.RepeatedScalarFieldContainer[str]
    position: str
    def __init__(self, status: _Optional[_Union[Build.Status, str]] = ..., warnings: _Optional[_Iterable[str]] = ..., position: _Optional[str] = ...) -> None: ...

class RegisterApplicationRequest(_message.Message):
    __slots__ = ("name", "functions", "steps", "shared_steps", "prune")
    NAME_FIELD_NUMBER: _ClassVar[int]
    FUNCTIONS_FIELD_NUMBER: _ClassVar[int]
    STEPS_FIELD_NUMBER: _ClassVar[int]
    SHARED_STEPS_FIELD_NUMBER: _ClassVar[int]
    PRUNE_FIELD_NUMBER: _ClassVar[int]
    name: str
    functions: _containers.RepeatedCompositeFieldContainer[_function_pb2.RegisterFunctionRequest]
    steps: _containers.RepeatedScalarFieldContainer[str]
    shared_steps: _containers.RepeatedScalarFieldContainer[str]
    prune: bool
    def __init__(self, name: _Optional[str] = ..., functions: _Optional[_Iterable[_Union[_function_pb2.RegisterFunctionRequest, _Mapping]]] = ..., steps: _Optional[_Iterable[str]] = ..., shared_steps: _Optional[_Iterable[str]] = ..., prune: bool = ...) -> None: ...

class RegisterApplicationResponse(_message.Message):
    __slots__ = ("warnings", "removed", "position")
    WARNINGS_FIELD_NUMBER: _ClassVar[int]
    REMOVED_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    warnings: _containers.RepeatedScalarFieldContainer[str]
    removed: _containers.RepeatedScalarFieldContainer[str]
    position: str
    def __init__(self, warnings: _Optional[_Iterable[str]] = ..., removed: _Optional[_Iterable[str]] = ..., position: _Optional[str] = ...) -> None: ...

class NamedApplication(_message.Message):
    __slots__ = ("name", "workers", "names")
    NAME_FIELD_NUMBER: _ClassVar[int]
    WORKERS_FIELD_NUMBER: _ClassVar[int]
    NAMES_FIELD_NUMBER: _ClassVar[int]
    name: str
    workers: _containers.RepeatedScalarFieldContainer[str]
    names: _containers.RepeatedCompositeFieldContainer[DeclaredName]
    def __init__(self, name: _Optional[str] = ..., workers: _Optional[_Iterable[str]] = ..., names: _Optional[_Iterable[_Union[DeclaredName, _Mapping]]] = ...) -> None: ...

class DeclaredName(_message.Message):
    __slots__ = ("kind", "name", "owner", "shared", "served")
    KIND_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    OWNER_FIELD_NUMBER: _ClassVar[int]
    SHARED_FIELD_NUMBER: _ClassVar[int]
    SERVED_FIELD_NUMBER: _ClassVar[int]
    kind: str
    name: str
    owner: str
    shared: bool
    served: bool
    def __init__(self, kind: _Optional[str] = ..., name: _Optional[str] = ..., owner: _Optional[str] = ..., shared: bool = ..., served: bool = ...) -> None: ...

class PromoteBuildRequest(_message.Message):
    __slots__ = ("name", "percent", "force", "take", "request_id", "dry_run", "skip_worker_check", "release")
    NAME_FIELD_NUMBER: _ClassVar[int]
    PERCENT_FIELD_NUMBER: _ClassVar[int]
    FORCE_FIELD_NUMBER: _ClassVar[int]
    TAKE_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    DRY_RUN_FIELD_NUMBER: _ClassVar[int]
    SKIP_WORKER_CHECK_FIELD_NUMBER: _ClassVar[int]
    RELEASE_FIELD_NUMBER: _ClassVar[int]
    name: str
    percent: int
    force: bool
    take: bool
    request_id: str
    dry_run: bool
    skip_worker_check: bool
    release: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, name: _Optional[str] = ..., percent: _Optional[int] = ..., force: bool = ..., take: bool = ..., request_id: _Optional[str] = ..., dry_run: bool = ..., skip_worker_check: bool = ..., release: _Optional[_Iterable[str]] = ...) -> None: ...

class PromoteBuildResponse(_message.Message):
    __slots__ = ("build", "replaced", "warnings", "position")
    BUILD_FIELD_NUMBER: _ClassVar[int]
    REPLACED_FIELD_NUMBER: _ClassVar[int]
    WARNINGS_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    build: Build
    replaced: _containers.RepeatedScalarFieldContainer[str]
    warnings: _containers.RepeatedScalarFieldContainer[str]
    position: str
    def __init__(self, build: _Optional[_Union[Build, _Mapping]] = ..., replaced: _Optional[_Iterable[str]] = ..., warnings: _Optional[_Iterable[str]] = ..., position: _Optional[str] = ...) -> None: ...

class ListBuildsRequest(_message.Message):
    __slots__ = ("application", "read")
    APPLICATION_FIELD_NUMBER: _ClassVar[int]
    READ_FIELD_NUMBER: _ClassVar[int]
    application: str
    read: _common_pb2.Read
    def __init__(self, application: _Optional[str] = ..., read: _Optional[_Union[_common_pb2.Read, _Mapping]] = ...) -> None: ...

class ListBuildsResponse(_message.Message):
    __slots__ = ("builds", "unreached", "position", "applications")
    BUILDS_FIELD_NUMBER: _ClassVar[int]
    UNREACHED_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    APPLICATIONS_FIELD_NUMBER: _ClassVar[int]
    builds: _containers.RepeatedCompositeFieldContainer[Build]
    unreached: _containers.RepeatedScalarFieldContainer[str]
    position: str
    applications: _containers.RepeatedCompositeFieldContainer[NamedApplication]
    def __init__(self, builds: _Optional[_Iterable[_Union[Build, _Mapping]]] = ..., unreached: _Optional[_Iterable[str]] = ..., position: _Optional[str] = ..., applications: _Optional[_Iterable[_Union[NamedApplication, _Mapping]]] = ...) -> None: ...

class GetBuildRequest(_message.Message):
    __slots__ = ("name", "read")
    NAME_FIELD_NUMBER: _ClassVar[int]
    READ_FIELD_NUMBER: _ClassVar[int]
    name: str
    read: _common_pb2.Read
    def __init__(self, name: _Optional[str] = ..., read: _Optional[_Union[_common_pb2.Read, _Mapping]] = ...) -> None: ...

class GetBuildResponse(_message.Message):
    __slots__ = ("build", "position")
    BUILD_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    build: Build
    position: str
    def __init__(self, build: _Optional[_Union[Build, _Mapping]] = ..., position: _Optional[str] = ...) -> None: ...

class DeleteBuildRequest(_message.Message):
    __slots__ = ("name", "request_id", "dry_run")
    NAME_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    DRY_RUN_FIELD_NUMBER: _ClassVar[int]
    name: str
    request_id: str
    dry_run: bool
    def __init__(self, name: _Optional[str] = ..., request_id: _Optional[str] = ..., dry_run: bool = ...) -> None: ...

class DeleteBuildResponse(_message.Message):
    __slots__ = ("position",)
    POSITION_FIELD_NUMBER: _ClassVar[int]
    position: str
    def __init__(self, position: _Optional[str] = ...) -> None: ...
