from google.protobuf import timestamp_pb2 as _timestamp_pb2
from pawl.api.v1 import common_pb2 as _common_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Iterable as _Iterable, Mapping as _Mapping, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class MemberRole(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    MEMBER_ROLE_UNSPECIFIED: _ClassVar[MemberRole]
    MEMBER_ROLE_VOTER: _ClassVar[MemberRole]
    MEMBER_ROLE_STANDBY: _ClassVar[MemberRole]
    MEMBER_ROLE_REMOVED: _ClassVar[MemberRole]
MEMBER_ROLE_UNSPECIFIED: MemberRole
MEMBER_ROLE_VOTER: MemberRole
MEMBER_ROLE_STANDBY: MemberRole
MEMBER_ROLE_REMOVED: MemberRole

class Member(_message.Message):
    __slots__ = ("node_id", "name", "voter", "leader", "self", "client_address", "peer_address", "alive", "applied", "version", "disk_free", "disk_total", "warnings", "role", "waits", "snapshot_index", "snapshot_time", "newest_version", "history", "key_ids")
    NODE_ID_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    VOTER_FIELD_NUMBER: _ClassVar[int]
    LEADER_FIELD_NUMBER: _ClassVar[int]
    SELF_FIELD_NUMBER: _ClassVar[int]
    CLIENT_ADDRESS_FIELD_NUMBER: _ClassVar[int]
    PEER_ADDRESS_FIELD_NUMBER: _ClassVar[int]
    ALIVE_FIELD_NUMBER: _ClassVar[int]
    APPLIED_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    DISK_FREE_FIELD_NUMBER: _ClassVar[int]
    DISK_TOTAL_FIELD_NUMBER: _ClassVar[int]
    WARNINGS_FIELD_NUMBER: _ClassVar[int]
    ROLE_FIELD_NUMBER: _ClassVar[int]
    WAITS_FIELD_NUMBER: _ClassVar[int]
    SNAPSHOT_INDEX_FIELD_NUMBER: _ClassVar[int]
    SNAPSHOT_TIME_FIELD_NUMBER: _ClassVar[int]
    NEWEST_VERSION_FIELD_NUMBER: _ClassVar[int]
    HISTORY_FIELD_NUMBER: _ClassVar[int]
    KEY_IDS_FIELD_NUMBER: _ClassVar[int]
    node_id: str
    name: str
    voter: bool
    leader: bool
    self: bool
    client_address: str
    peer_address: str
    alive: bool
    applied: int
    version: str
    disk_free: int
    disk_total: int
    warnings: _containers.RepeatedScalarFieldContainer[str]
    role: MemberRole
    waits: str
    snapshot_index: int
    snapshot_time: _timestamp_pb2.Timestamp
    newest_version: int
    history: HistoryStatus
    key_ids: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, node_id: _Optional[str] = ..., name: _Optional[str] = ..., voter: bool = ..., leader: bool = ..., client_address: _Optional[str] = ..., peer_address: _Optional[str] = ..., alive: bool = ..., applied: _Optional[int] = ..., version: _Optional[str] = ..., disk_free: _Optional[int] = ..., disk_total: _Optional[int] = ..., warnings: _Optional[_Iterable[str]] = ..., role: _Optional[_Union[MemberRole, str]] = ..., waits: _Optional[str] = ..., snapshot_index: _Optional[int] = ..., snapshot_time: _Optional[_Union[_timestamp_pb2.Timestamp, _Mapping]] = ..., newest_version: _Optional[int] = ..., history: _Optional[_Union[HistoryStatus, _Mapping]] = ..., key_ids: _Optional[_Iterable[str]] = ...) -> None: ...

class HistoryStatus(_message.Message):
    __slots__ = ("state", "entries", "executions", "exact", "extent")
    STATE_FIELD_NUMBER: _ClassVar[int]
    ENTRIES_FIELD_NUMBER: _ClassVar[int]
    EXECUTIONS_FIELD_NUMBER: _ClassVar[int]
    EXACT_FIELD_NUMBER: _ClassVar[int]
    EXTENT_FIELD_NUMBER: _ClassVar[int]
    state: str
    entries: int
    executions: int
    exact: bool
    extent: str
    def __init__(self, state: _Optional[str] = ..., entries: _Optional[int] = ..., executions: _Optional[int] = ..., exact: bool = ..., extent: _Optional[str] = ...) -> None: ...

class ClusterStatusRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class ClusterStatusResponse(_message.Message):
    __slots__ = ("cluster_id", "leader_id", "term", "members", "applied", "committed", "position", "digest", "state_version", "newest_version", "history", "key_required", "access_mode", "restricted", "access_warnings", "access_notices", "cluster_keys", "size")
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    LEADER_ID_FIELD_NUMBER: _ClassVar[int]
    TERM_FIELD_NUMBER: _ClassVar[int]
    MEMBERS_FIELD_NUMBER: _ClassVar[int]
    APPLIED_FIELD_NUMBER: _ClassVar[int]
    COMMITTED_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    DIGEST_FIELD_NUMBER: _ClassVar[int]
    STATE_VERSION_FIELD_NUMBER: _ClassVar[int]
    NEWEST_VERSION_FIELD_NUMBER: _ClassVar[int]
    HISTORY_FIELD_NUMBER: _ClassVar[int]
    KEY_REQUIRED_FIELD_NUMBER: _ClassVar[int]
    ACCESS_MODE_FIELD_NUMBER: _ClassVar[int]
    RESTRICTED_FIELD_NUMBER: _ClassVar[int]
    ACCESS_WARNINGS_FIELD_NUMBER: _ClassVar[int]
    ACCESS_NOTICES_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_KEYS_FIELD_NUMBER: _ClassVar[int]
    SIZE_FIELD_NUMBER: _ClassVar[int]
    cluster_id: str
    leader_id: str
    term: int
    members: _containers.RepeatedCompositeFieldContainer[Member]
    applied: int
    committed: int
    position: str
    digest: str
    state_version: int
    newest_version: int
    history: History
    key_required: bool
    access_mode: str
    restricted: bool
    access_warnings: _containers.RepeatedScalarFieldContainer[str]
    access_notices: _containers.RepeatedScalarFieldContainer[str]
    cluster_keys: _containers.RepeatedCompositeFieldContainer[ClusterKey]
    size: int
    def __init__(self, cluster_id: _Optional[str] = ..., leader_id: _Optional[str] = ..., term: _Optional[int] = ..., members: _Optional[_Iterable[_Union[Member, _Mapping]]] = ..., applied: _Optional[int] = ..., committed: _Optional[int] = ..., position: _Optional[str] = ..., digest: _Optional[str] = ..., state_version: _Optional[int] = ..., newest_version: _Optional[int] = ..., history: _Optional[_Union[History, _Mapping]] = ..., key_required: bool = ..., access_mode: _Optional[str] = ..., restricted: bool = ..., access_warnings: _Optional[_Iterable[str]] = ..., access_notices: _Optional[_Iterable[str]] = ..., cluster_keys: _Optional[_Iterable[_Union[ClusterKey, _Mapping]]] = ..., size: _Optional[int] = ...) -> None: ...

class ClusterKey(_message.Message):
    __slots__ = ("id", "in_use")
    ID_FIELD_NUMBER: _ClassVar[int]
    IN_USE_FIELD_NUMBER: _ClassVar[int]
    id: str
    in_use: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, id: _Optional[str] = ..., in_use: _Optional[_Iterable[str]] = ...) -> None: ...

class History(_message.Message):
    __slots__ = ("executions", "bytes", "oldest", "missing", "damages")
    EXECUTIONS_FIELD_NUMBER: _ClassVar[int]
    BYTES_FIELD_NUMBER: _ClassVar[int]
    OLDEST_FIELD_NUMBER: _ClassVar[int]
    MISSING_FIELD_NUMBER: _ClassVar[int]
    DAMAGES_FIELD_NUMBER: _ClassVar[int]
    executions: int
    bytes: int
    oldest: _timestamp_pb2.Timestamp
    missing: int
    damages: int
    def __init__(self, executions: _Optional[int] = ..., bytes: _Optional[int] = ..., oldest: _Optional[_Union[_timestamp_pb2.Timestamp, _Mapping]] = ..., missing: _Optional[int] = ..., damages: _Optional[int] = ...) -> None: ...

class ActivityRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class ActivityResponse(_message.Message):
    __slots__ = ("samples", "failing", "position", "failing_query", "failing_partial")
    SAMPLES_FIELD_NUMBER: _ClassVar[int]
    FAILING_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    FAILING_QUERY_FIELD_NUMBER: _ClassVar[int]
    FAILING_PARTIAL_FIELD_NUMBER: _ClassVar[int]
    samples: _containers.RepeatedCompositeFieldContainer[ActivitySample]
    failing: _containers.RepeatedCompositeFieldContainer[FailingDefinition]
    position: str
    failing_query: str
    failing_partial: bool
    def __init__(self, samples: _Optional[_Iterable[_Union[ActivitySample, _Mapping]]] = ..., failing: _Optional[_Iterable[_Union[FailingDefinition, _Mapping]]] = ..., position: _Optional[str] = ..., failing_query: _Optional[str] = ..., failing_partial: bool = ...) -> None: ...

class ActivitySample(_message.Message):
    __slots__ = ("time", "started", "completed", "failed", "tasks", "commit_p50_millis", "commit_p99_millis", "queue_p50_millis", "queue_p99_millis")
    TIME_FIELD_NUMBER: _ClassVar[int]
    STARTED_FIELD_NUMBER: _ClassVar[int]
    COMPLETED_FIELD_NUMBER: _ClassVar[int]
    FAILED_FIELD_NUMBER: _ClassVar[int]
    TASKS_FIELD_NUMBER: _ClassVar[int]
    COMMIT_P50_MILLIS_FIELD_NUMBER: _ClassVar[int]
    COMMIT_P99_MILLIS_FIELD_NUMBER: _ClassVar[int]
    QUEUE_P50_MILLIS_FIELD_NUMBER: _ClassVar[int]
    QUEUE_P99_MILLIS_FIELD_NUMBER: _ClassVar[int]
    time: _timestamp_pb2.Timestamp
    started: float
    completed: float
    failed: float
    tasks: float
    commit_p50_millis: float
    commit_p99_millis: float
    queue_p50_millis: float
    queue_p99_millis: float
    def __init__(self, time: _Optional[_Union[_timestamp_pb2.Timestamp, _Mapping]] = ..., started: _Optional[float] = ..., completed: _Optional[float] = ..., failed: _Optional[float] = ..., tasks: _Optional[float] = ..., commit_p50_millis: _Optional[float] = ..., commit_p99_millis: _Optional[float] = ..., queue_p50_millis: _Optional[float] = ..., queue_p99_millis: _Optional[float] = ...) -> None: ...

class FailingDefinition(_message.Message):
    __slots__ = ("name", "failed", "reason")
    NAME_FIELD_NUMBER: _ClassVar[int]
    FAILED_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    name: str
    failed: int
    reason: str
    def __init__(self, name: _Optional[str] = ..., failed: _Optional[int] = ..., reason: _Optional[str] = ...) -> None: ...

class TransferLeadershipRequest(_message.Message):
    __slots__ = ("to",)
    TO_FIELD_NUMBER: _ClassVar[int]
    to: str
    def __init__(self, to: _Optional[str] = ...) -> None: ...

class TransferLeadershipResponse(_message.Message):
    __slots__ = ("leader_id",)
    LEADER_ID_FIELD_NUMBER: _ClassVar[int]
    leader_id: str
    def __init__(self, leader_id: _Optional[str] = ...) -> None: ...

class CreateTokenRequest(_message.Message):
    __slots__ = ("ttl_seconds",)
    TTL_SECONDS_FIELD_NUMBER: _ClassVar[int]
    ttl_seconds: int
    def __init__(self, ttl_seconds: _Optional[int] = ...) -> None: ...

class CreateTokenResponse(_message.Message):
    __slots__ = ("token",)
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    token: str
    def __init__(self, token: _Optional[str] = ...) -> None: ...

class ChangeMemberRequest(_message.Message):
    __slots__ = ("node", "role", "take_over_seconds", "dry_run")
    NODE_FIELD_NUMBER: _ClassVar[int]
    ROLE_FIELD_NUMBER: _ClassVar[int]
    TAKE_OVER_SECONDS_FIELD_NUMBER: _ClassVar[int]
    DRY_RUN_FIELD_NUMBER: _ClassVar[int]
    node: str
    role: MemberRole
    take_over_seconds: int
    dry_run: bool
    def __init__(self, node: _Optional[str] = ..., role: _Optional[_Union[MemberRole, str]] = ..., take_over_seconds: _Optional[int] = ..., dry_run: bool = ...) -> None: ...

class ChangeMemberResponse(_message.Message):
    __slots__ = ("steps", "waits")
    STEPS_FIELD_NUMBER: _ClassVar[int]
    WAITS_FIELD_NUMBER: _ClassVar[int]
    steps: _containers.RepeatedScalarFieldContainer[str]
    waits: str
    def __init__(self, steps: _Optional[_Iterable[str]] = ..., waits: _Optional[str] = ...) -> None: ...

class ResizeClusterRequest(_message.Message):
    __slots__ = ("size", "dry_run", "require_voters")
    SIZE_FIELD_NUMBER: _ClassVar[int]
    DRY_RUN_FIELD_NUMBER: _ClassVar[int]
    REQUIRE_VOTERS_FIELD_NUMBER: _ClassVar[int]
    size: int
    dry_run: bool
    require_voters: bool
    def __init__(self, size: _Optional[int] = ..., dry_run: bool = ..., require_voters: bool = ...) -> None: ...

class ResizeClusterResponse(_message.Message):
    __slots__ = ("size", "previous_size", "removed", "steps", "waits")
    SIZE_FIELD_NUMBER: _ClassVar[int]
    PREVIOUS_SIZE_FIELD_NUMBER: _ClassVar[int]
    REMOVED_FIELD_NUMBER: _ClassVar[int]
    STEPS_FIELD_NUMBER: _ClassVar[int]
    WAITS_FIELD_NUMBER: _ClassVar[int]
    size: int
    previous_size: int
    removed: _containers.RepeatedScalarFieldContainer[str]
    steps: _containers.RepeatedScalarFieldContainer[str]
    waits: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, size: _Optional[int] = ..., previous_size: _Optional[int] = ..., removed: _Optional[_Iterable[str]] = ..., steps: _Optional[_Iterable[str]] = ..., waits: _Optional[_Iterable[str]] = ...) -> None: ...

class AcceptHistoryLossRequest(_message.Message):
    __slots__ = ("force", "dry_run")
    FORCE_FIELD_NUMBER: _ClassVar[int]
    DRY_RUN_FIELD_NUMBER: _ClassVar[int]
    force: bool
    dry_run: bool
    def __init__(self, force: bool = ..., dry_run: bool = ...) -> None: ...

class AcceptHistoryLossResponse(_message.Message):
    __slots__ = ("lost",)
    LOST_FIELD_NUMBER: _ClassVar[int]
    lost: HistoryStatus
    def __init__(self, lost: _Optional[_Union[HistoryStatus, _Mapping]] = ...) -> None: ...

class LogRange(_message.Message):
    __slots__ = ("after", "through")
    AFTER_FIELD_NUMBER: _ClassVar[int]
    THROUGH_FIELD_NUMBER: _ClassVar[int]
    after: int
    through: int
    def __init__(self, after: _Optional[int] = ..., through: _Optional[int] = ...) -> None: ...

class RefillHistoryRequest(_message.Message):
    __slots__ = ("cluster_id", "index", "missing", "part")
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    INDEX_FIELD_NUMBER: _ClassVar[int]
    MISSING_FIELD_NUMBER: _ClassVar[int]
    PART_FIELD_NUMBER: _ClassVar[int]
    cluster_id: str
    index: int
    missing: _containers.RepeatedCompositeFieldContainer[LogRange]
    part: bytes
    def __init__(self, cluster_id: _Optional[str] = ..., index: _Optional[int] = ..., missing: _Optional[_Iterable[_Union[LogRange, _Mapping]]] = ..., part: _Optional[bytes] = ...) -> None: ...

class RefillHistoryResponse(_message.Message):
    __slots__ = ("refillable", "ranges", "absent", "unsafe")
    REFILLABLE_FIELD_NUMBER: _ClassVar[int]
    RANGES_FIELD_NUMBER: _ClassVar[int]
    ABSENT_FIELD_NUMBER: _ClassVar[int]
    UNSAFE_FIELD_NUMBER: _ClassVar[int]
    refillable: HistoryStatus
    ranges: _containers.RepeatedCompositeFieldContainer[LogRange]
    absent: HistoryStatus
    unsafe: HistoryStatus
    def __init__(self, refillable: _Optional[_Union[HistoryStatus, _Mapping]] = ..., ranges: _Optional[_Iterable[_Union[LogRange, _Mapping]]] = ..., absent: _Optional[_Union[HistoryStatus, _Mapping]] = ..., unsafe: _Optional[_Union[HistoryStatus, _Mapping]] = ...) -> None: ...

class BackupRequest(_message.Message):
    __slots__ = ("read",)
    READ_FIELD_NUMBER: _ClassVar[int]
    read: _common_pb2.Read
    def __init__(self, read: _Optional[_Union[_common_pb2.Read, _Mapping]] = ...) -> None: ...

class BackupResponse(_message.Message):
    __slots__ = ("data",)
    DATA_FIELD_NUMBER: _ClassVar[int]
    data: bytes
    def __init__(self, data: _Optional[bytes] = ...) -> None: ...
