from google.protobuf import timestamp_pb2 as _timestamp_pb2
from pawl.api.v1 import common_pb2 as _common_pb2
from pawl.api.v1 import execution_pb2 as _execution_pb2
from pawl.api.v1 import policy_pb2 as _policy_pb2
from pawl.api.v1 import task_pb2 as _task_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Iterable as _Iterable, Mapping as _Mapping, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class DefinitionKind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    DEFINITION_KIND_UNSPECIFIED: _ClassVar[DefinitionKind]
    WORKFLOW: _ClassVar[DefinitionKind]
    TASK_TYPE: _ClassVar[DefinitionKind]
    POLICY: _ClassVar[DefinitionKind]
DEFINITION_KIND_UNSPECIFIED: DefinitionKind
WORKFLOW: DefinitionKind
TASK_TYPE: DefinitionKind
POLICY: DefinitionKind

class Definition(_message.Message):
    __slots__ = ("name", "version", "created", "updated", "source", "tool_name", "tool_problem")
    NAME_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    CREATED_FIELD_NUMBER: _ClassVar[int]
    UPDATED_FIELD_NUMBER: _ClassVar[int]
    SOURCE_FIELD_NUMBER: _ClassVar[int]
    TOOL_NAME_FIELD_NUMBER: _ClassVar[int]
    TOOL_PROBLEM_FIELD_NUMBER: _ClassVar[int]
    name: str
    version: int
    created: _timestamp_pb2.Timestamp
    updated: _timestamp_pb2.Timestamp
    source: str
    tool_name: str
    tool_problem: str
    def __init__(self, name: _Optional[str] = ..., version: _Optional[int] = ..., created: _Optional[_Union[_timestamp_pb2.Timestamp, _Mapping]] = ..., updated: _Optional[_Union[_timestamp_pb2.Timestamp, _Mapping]] = ..., source: _Optional[str] = ..., tool_name: _Optional[str] = ..., tool_problem: _Optional[str] = ...) -> None: ...

class TaskType(_message.Message):
    __slots__ = ("name", "created", "updated", "source", "revision")
    NAME_FIELD_NUMBER: _ClassVar[int]
    CREATED_FIELD_NUMBER: _ClassVar[int]
    UPDATED_FIELD_NUMBER: _ClassVar[int]
    SOURCE_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    name: str
    created: _timestamp_pb2.Timestamp
    updated: _timestamp_pb2.Timestamp
    source: str
    revision: int
    def __init__(self, name: _Optional[str] = ..., created: _Optional[_Union[_timestamp_pb2.Timestamp, _Mapping]] = ..., updated: _Optional[_Union[_timestamp_pb2.Timestamp, _Mapping]] = ..., source: _Optional[str] = ..., revision: _Optional[int] = ...) -> None: ...

class Revision(_message.Message):
    __slots__ = ("revision", "created", "by", "reason", "as_default", "deleted", "source", "diff", "diff_truncated")
    REVISION_FIELD_NUMBER: _ClassVar[int]
    CREATED_FIELD_NUMBER: _ClassVar[int]
    BY_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    AS_DEFAULT_FIELD_NUMBER: _ClassVar[int]
    DELETED_FIELD_NUMBER: _ClassVar[int]
    SOURCE_FIELD_NUMBER: _ClassVar[int]
    DIFF_FIELD_NUMBER: _ClassVar[int]
    DIFF_TRUNCATED_FIELD_NUMBER: _ClassVar[int]
    revision: int
    created: _timestamp_pb2.Timestamp
    by: str
    reason: str
    as_default: bool
    deleted: bool
    source: str
    diff: _containers.RepeatedCompositeFieldContainer[_policy_pb2.FieldChange]
    diff_truncated: bool
    def __init__(self, revision: _Optional[int] = ..., created: _Optional[_Union[_timestamp_pb2.Timestamp, _Mapping]] = ..., by: _Optional[str] = ..., reason: _Optional[str] = ..., as_default: bool = ..., deleted: bool = ..., source: _Optional[str] = ..., diff: _Optional[_Iterable[_Union[_policy_pb2.FieldChange, _Mapping]]] = ..., diff_truncated: bool = ...) -> None: ...

class ApplyDefinitionRequest(_message.Message):
    __slots__ = ("source", "overwrite", "request_id", "if_revision", "if_absent", "as_default", "reason", "dry_run")
    SOURCE_FIELD_NUMBER: _ClassVar[int]
    OVERWRITE_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    IF_REVISION_FIELD_NUMBER: _ClassVar[int]
    IF_ABSENT_FIELD_NUMBER: _ClassVar[int]
    AS_DEFAULT_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    DRY_RUN_FIELD_NUMBER: _ClassVar[int]
    source: str
    overwrite: bool
    request_id: str
    if_revision: int
    if_absent: bool
    as_default: bool
    reason: str
    dry_run: bool
    def __init__(self, source: _Optional[str] = ..., overwrite: bool = ..., request_id: _Optional[str] = ..., if_revision: _Optional[int] = ..., if_absent: bool = ..., as_default: bool = ..., reason: _Optional[str] = ..., dry_run: bool = ...) -> None: ...

class ApplyDefinitionResponse(_message.Message):
    __slots__ = ("name", "version", "kind", "position", "warnings", "revision", "unchanged", "skipped", "preview", "skipped_documents")
    NAME_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    WARNINGS_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    UNCHANGED_FIELD_NUMBER: _ClassVar[int]
    SKIPPED_FIELD_NUMBER: _ClassVar[int]
    PREVIEW_FIELD_NUMBER: _ClassVar[int]
    SKIPPED_DOCUMENTS_FIELD_NUMBER: _ClassVar[int]
    name: str
    version: int
    kind: DefinitionKind
    position: str
    warnings: _containers.RepeatedCompositeFieldContainer[_common_pb2.Problem]
    revision: int
    unchanged: bool
    skipped: bool
    preview: _policy_pb2.ChangePreview
    skipped_documents: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, name: _Optional[str] = ..., version: _Optional[int] = ..., kind: _Optional[_Union[DefinitionKind, str]] = ..., position: _Optional[str] = ..., warnings: _Optional[_Iterable[_Union[_common_pb2.Problem, _Mapping]]] = ..., revision: _Optional[int] = ..., unchanged: bool = ..., skipped: bool = ..., preview: _Optional[_Union[_policy_pb2.ChangePreview, _Mapping]] = ..., skipped_documents: _Optional[_Iterable[str]] = ...) -> None: ...

class ValidateDefinitionRequest(_message.Message):
    __slots__ = ("source",)
    SOURCE_FIELD_NUMBER: _ClassVar[int]
    source: str
    def __init__(self, source: _Optional[str] = ...) -> None: ...

class ValidateDefinitionResponse(_message.Message):
    __slots__ = ("problems", "kind", "name", "version", "warnings")
    PROBLEMS_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    WARNINGS_FIELD_NUMBER: _ClassVar[int]
    problems: _containers.RepeatedCompositeFieldContainer[_common_pb2.Problem]
    kind: DefinitionKind
    name: str
    version: int
    warnings: _containers.RepeatedCompositeFieldContainer[_common_pb2.Problem]
    def __init__(self, problems: _Optional[_Iterable[_Union[_common_pb2.Problem, _Mapping]]] = ..., kind: _Optional[_Union[DefinitionKind, str]] = ..., name: _Optional[str] = ..., version: _Optional[int] = ..., warnings: _Optional[_Iterable[_Union[_common_pb2.Problem, _Mapping]]] = ...) -> None: ...

class TestDefinitionRequest(_message.Message):
    __slots__ = ("sources", "start", "mocks", "read")
    SOURCES_FIELD_NUMBER: _ClassVar[int]
    START_FIELD_NUMBER: _ClassVar[int]
    MOCKS_FIELD_NUMBER: _ClassVar[int]
    READ_FIELD_NUMBER: _ClassVar[int]
    sources: _containers.RepeatedScalarFieldContainer[str]
    start: _execution_pb2.StartExecutionRequest
    mocks: TestMocks
    read: _common_pb2.Read
    def __init__(self, sources: _Optional[_Iterable[str]] = ..., start: _Optional[_Union[_execution_pb2.StartExecutionRequest, _Mapping]] = ..., mocks: _Optional[_Union[TestMocks, _Mapping]] = ..., read: _Optional[_Union[_common_pb2.Read, _Mapping]] = ...) -> None: ...

class TestMocks(_message.Message):
    __slots__ = ("tasks", "children")
    class TasksEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: TestAttempts
        def __init__(self, key: _Optional[str] = ..., value: _Optional[_Union[TestAttempts, _Mapping]] = ...) -> None: ...
    class ChildrenEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: TestMocks
        def __init__(self, key: _Optional[str] = ..., value: _Optional[_Union[TestMocks, _Mapping]] = ...) -> None: ...
    TASKS_FIELD_NUMBER: _ClassVar[int]
    CHILDREN_FIELD_NUMBER: _ClassVar[int]
    tasks: _containers.MessageMap[str, TestAttempts]
    children: _containers.MessageMap[str, TestMocks]
    def __init__(self, tasks: _Optional[_Mapping[str, TestAttempts]] = ..., children: _Optional[_Mapping[str, TestMocks]] = ...) -> None: ...

class TestAttempts(_message.Message):
    __slots__ = ("attempts",)
    ATTEMPTS_FIELD_NUMBER: _ClassVar[int]
    attempts: _containers.RepeatedCompositeFieldContainer[TestAttempt]
    def __init__(self, attempts: _Optional[_Iterable[_Union[TestAttempt, _Mapping]]] = ...) -> None: ...

class TestAttempt(_message.Message):
    __slots__ = ("status", "output", "reason", "queue_millis", "work_millis")
    STATUS_FIELD_NUMBER: _ClassVar[int]
    OUTPUT_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    QUEUE_MILLIS_FIELD_NUMBER: _ClassVar[int]
    WORK_MILLIS_FIELD_NUMBER: _ClassVar[int]
    status: _task_pb2.Task.Status
    output: str
    reason: str
    queue_millis: int
    work_millis: int
    def __init__(self, status: _Optional[_Union[_task_pb2.Task.Status, str]] = ..., output: _Optional[str] = ..., reason: _Optional[str] = ..., queue_millis: _Optional[int] = ..., work_millis: _Optional[int] = ...) -> None: ...

class TestDefinitionResponse(_message.Message):
    __slots__ = ("execution", "tasks", "waiting", "cut")
    EXECUTION_FIELD_NUMBER: _ClassVar[int]
    TASKS_FIELD_NUMBER: _ClassVar[int]
    WAITING_FIELD_NUMBER: _ClassVar[int]
    CUT_FIELD_NUMBER: _ClassVar[int]
    execution: _execution_pb2.Execution
    tasks: _containers.RepeatedCompositeFieldContainer[_task_pb2.Task]
    waiting: _containers.RepeatedCompositeFieldContainer[_task_pb2.Task]
    cut: bool
    def __init__(self, execution: _Optional[_Union[_execution_pb2.Execution, _Mapping]] = ..., tasks: _Optional[_Iterable[_Union[_task_pb2.Task, _Mapping]]] = ..., waiting: _Optional[_Iterable[_Union[_task_pb2.Task, _Mapping]]] = ..., cut: bool = ...) -> None: ...

class GetDefinitionRequest(_message.Message):
    __slots__ = ("name", "version", "read")
    NAME_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    READ_FIELD_NUMBER: _ClassVar[int]
    name: str
    version: int
    read: _common_pb2.Read
    def __init__(self, name: _Optional[str] = ..., version: _Optional[int] = ..., read: _Optional[_Union[_common_pb2.Read, _Mapping]] = ...) -> None: ...

class GetDefinitionResponse(_message.Message):
    __slots__ = ("definition", "position")
    DEFINITION_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    definition: Definition
    position: str
    def __init__(self, definition: _Optional[_Union[Definition, _Mapping]] = ..., position: _Optional[str] = ...) -> None: ...

class ListDefinitionsRequest(_message.Message):
    __slots__ = ("read",)
    READ_FIELD_NUMBER: _ClassVar[int]
    read: _common_pb2.Read
    def __init__(self, read: _Optional[_Union[_common_pb2.Read, _Mapping]] = ...) -> None: ...

class ListDefinitionsResponse(_message.Message):
    __slots__ = ("definitions", "position")
    DEFINITIONS_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    definitions: _containers.RepeatedCompositeFieldContainer[Definition]
    position: str
    def __init__(self, definitions: _Optional[_Iterable[_Union[Definition, _Mapping]]] = ..., position: _Optional[str] = ...) -> None: ...

class DeleteDefinitionRequest(_message.Message):
    __slots__ = ("name", "version", "request_id")
    NAME_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    name: str
    version: int
    request_id: str
    def __init__(self, name: _Optional[str] = ..., version: _Optional[int] = ..., request_id: _Optional[str] = ...) -> None: ...

class DeleteDefinitionResponse(_message.Message):
    __slots__ = ("position",)
    POSITION_FIELD_NUMBER: _ClassVar[int]
    position: str
    def __init__(self, position: _Optional[str] = ...) -> None: ...

class GetTaskTypeRequest(_message.Message):
    __slots__ = ("name", "read", "effective", "build")
    NAME_FIELD_NUMBER: _ClassVar[int]
    READ_FIELD_NUMBER: _ClassVar[int]
    EFFECTIVE_FIELD_NUMBER: _ClassVar[int]
    BUILD_FIELD_NUMBER: _ClassVar[int]
    name: str
    read: _common_pb2.Read
    effective: bool
    build: str
    def __init__(self, name: _Optional[str] = ..., read: _Optional[_Union[_common_pb2.Read, _Mapping]] = ..., effective: bool = ..., build: _Optional[str] = ...) -> None: ...

class GetTaskTypeResponse(_message.Message):
    __slots__ = ("task_type", "position", "effective", "build", "overridden", "declared")
    TASK_TYPE_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    EFFECTIVE_FIELD_NUMBER: _ClassVar[int]
    BUILD_FIELD_NUMBER: _ClassVar[int]
    OVERRIDDEN_FIELD_NUMBER: _ClassVar[int]
    DECLARED_FIELD_NUMBER: _ClassVar[int]
    task_type: TaskType
    position: str
    effective: bool
    build: str
    overridden: bool
    declared: _containers.RepeatedCompositeFieldContainer[StepOptions]
    def __init__(self, task_type: _Optional[_Union[TaskType, _Mapping]] = ..., position: _Optional[str] = ..., effective: bool = ..., build: _Optional[str] = ..., overridden: bool = ..., declared: _Optional[_Iterable[_Union[StepOptions, _Mapping]]] = ...) -> None: ...

class StepOptions(_message.Message):
    __slots__ = ("build", "source")
    BUILD_FIELD_NUMBER: _ClassVar[int]
    SOURCE_FIELD_NUMBER: _ClassVar[int]
    build: str
    source: str
    def __init__(self, build: _Optional[str] = ..., source: _Optional[str] = ...) -> None: ...

class ListTaskTypesRequest(_message.Message):
    __slots__ = ("read",)
    READ_FIELD_NUMBER: _ClassVar[int]
    read: _common_pb2.Read
    def __init__(self, read: _Optional[_Union[_common_pb2.Read, _Mapping]] = ...) -> None: ...

class ListTaskTypesResponse(_message.Message):
    __slots__ = ("task_types", "position")
    TASK_TYPES_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    task_types: _containers.RepeatedCompositeFieldContainer[TaskType]
    position: str
    def __init__(self, task_types: _Optional[_Iterable[_Union[TaskType, _Mapping]]] = ..., position: _Optional[str] = ...) -> None: ...

class DeleteTaskTypeRequest(_message.Message):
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

class DeleteTaskTypeResponse(_message.Message):
    __slots__ = ("position", "revision", "preview")
    POSITION_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    PREVIEW_FIELD_NUMBER: _ClassVar[int]
    position: str
    revision: int
    preview: _policy_pb2.ChangePreview
    def __init__(self, position: _Optional[str] = ..., revision: _Optional[int] = ..., preview: _Optional[_Union[_policy_pb2.ChangePreview, _Mapping]] = ...) -> None: ...

class DefinitionHistoryRequest(_message.Message):
    __slots__ = ("kind", "name", "read")
    KIND_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    READ_FIELD_NUMBER: _ClassVar[int]
    kind: DefinitionKind
    name: str
    read: _common_pb2.Read
    def __init__(self, kind: _Optional[_Union[DefinitionKind, str]] = ..., name: _Optional[str] = ..., read: _Optional[_Union[_common_pb2.Read, _Mapping]] = ...) -> None: ...

class DefinitionHistoryResponse(_message.Message):
    __slots__ = ("revisions", "position")
    REVISIONS_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    revisions: _containers.RepeatedCompositeFieldContainer[Revision]
    position: str
    def __init__(self, revisions: _Optional[_Iterable[_Union[Revision, _Mapping]]] = ..., position: _Optional[str] = ...) -> None: ...

class RollbackDefinitionRequest(_message.Message):
    __slots__ = ("kind", "name", "to_revision", "if_revision", "reason", "dry_run", "request_id")
    KIND_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    TO_REVISION_FIELD_NUMBER: _ClassVar[int]
    IF_REVISION_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    DRY_RUN_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    kind: DefinitionKind
    name: str
    to_revision: int
    if_revision: int
    reason: str
    dry_run: bool
    request_id: str
    def __init__(self, kind: _Optional[_Union[DefinitionKind, str]] = ..., name: _Optional[str] = ..., to_revision: _Optional[int] = ..., if_revision: _Optional[int] = ..., reason: _Optional[str] = ..., dry_run: bool = ..., request_id: _Optional[str] = ...) -> None: ...

class RollbackDefinitionResponse(_message.Message):
    __slots__ = ("position", "revision", "unchanged", "preview", "warnings")
    POSITION_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    UNCHANGED_FIELD_NUMBER: _ClassVar[int]
    PREVIEW_FIELD_NUMBER: _ClassVar[int]
    WARNINGS_FIELD_NUMBER: _ClassVar[int]
    position: str
    revision: int
    unchanged: bool
    preview: _policy_pb2.ChangePreview
    warnings: _containers.RepeatedCompositeFieldContainer[_common_pb2.Problem]
    def __init__(self, position: _Optional[str] = ..., revision: _Optional[int] = ..., unchanged: bool = ..., preview: _Optional[_Union[_policy_pb2.ChangePreview, _Mapping]] = ..., warnings: _Optional[_Iterable[_Union[_common_pb2.Problem, _Mapping]]] = ...) -> None: ...
