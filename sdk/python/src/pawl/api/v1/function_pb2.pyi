from google.protobuf import timestamp_pb2 as _timestamp_pb2
from pawl.api.v1 import call_pb2 as _call_pb2
from pawl.api.v1 import common_pb2 as _common_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Iterable as _Iterable, Mapping as _Mapping, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class CallKind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    CALL_KIND_UNSPECIFIED: _ClassVar[CallKind]
    CALL_KIND_STEP: _ClassVar[CallKind]
    CALL_KIND_TASK: _ClassVar[CallKind]
    CALL_KIND_CHILD: _ClassVar[CallKind]
    CALL_KIND_START: _ClassVar[CallKind]
    CALL_KIND_SLEEP: _ClassVar[CallKind]
    CALL_KIND_SIGNAL: _ClassVar[CallKind]
    CALL_KIND_VALUE: _ClassVar[CallKind]
    CALL_KIND_STATE: _ClassVar[CallKind]
    CALL_KIND_COMPENSATION: _ClassVar[CallKind]
    CALL_KIND_CANCELLATION: _ClassVar[CallKind]
    CALL_KIND_REQUEST: _ClassVar[CallKind]
    CALL_KIND_REPLY: _ClassVar[CallKind]
    CALL_KIND_CALLBACK: _ClassVar[CallKind]
    CALL_KIND_SEND: _ClassVar[CallKind]

class FunctionRules(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    FUNCTION_RULES_UNSPECIFIED: _ClassVar[FunctionRules]
    FUNCTION_RULES_V0_3: _ClassVar[FunctionRules]
    FUNCTION_RULES_V0_4: _ClassVar[FunctionRules]
    FUNCTION_RULES_V0_6: _ClassVar[FunctionRules]
CALL_KIND_UNSPECIFIED: CallKind
CALL_KIND_STEP: CallKind
CALL_KIND_TASK: CallKind
CALL_KIND_CHILD: CallKind
CALL_KIND_START: CallKind
CALL_KIND_SLEEP: CallKind
CALL_KIND_SIGNAL: CallKind
CALL_KIND_VALUE: CallKind
CALL_KIND_STATE: CallKind
CALL_KIND_COMPENSATION: CallKind
CALL_KIND_CANCELLATION: CallKind
CALL_KIND_REQUEST: CallKind
CALL_KIND_REPLY: CallKind
CALL_KIND_CALLBACK: CallKind
CALL_KIND_SEND: CallKind
FUNCTION_RULES_UNSPECIFIED: FunctionRules
FUNCTION_RULES_V0_3: FunctionRules
FUNCTION_RULES_V0_4: FunctionRules
FUNCTION_RULES_V0_6: FunctionRules

class RegisterFunctionRequest(_message.Message):
    __slots__ = ("name", "version", "protocol", "triggers", "requests", "entity", "tool", "strict", "domain", "forward_only", "settings", "input_fields", "state_fields", "state_version", "fields", "application")
    NAME_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    PROTOCOL_FIELD_NUMBER: _ClassVar[int]
    TRIGGERS_FIELD_NUMBER: _ClassVar[int]
    REQUESTS_FIELD_NUMBER: _ClassVar[int]
    ENTITY_FIELD_NUMBER: _ClassVar[int]
    TOOL_FIELD_NUMBER: _ClassVar[int]
    STRICT_FIELD_NUMBER: _ClassVar[int]
    DOMAIN_FIELD_NUMBER: _ClassVar[int]
    FORWARD_ONLY_FIELD_NUMBER: _ClassVar[int]
    SETTINGS_FIELD_NUMBER: _ClassVar[int]
    INPUT_FIELDS_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELDS_FIELD_NUMBER: _ClassVar[int]
    STATE_VERSION_FIELD_NUMBER: _ClassVar[int]
    FIELDS_FIELD_NUMBER: _ClassVar[int]
    APPLICATION_FIELD_NUMBER: _ClassVar[int]
    name: str
    version: int
    protocol: int
    triggers: TriggerList
    requests: _containers.RepeatedCompositeFieldContainer[RequestDeclaration]
    entity: str
    tool: ToolDeclaration
    strict: bool
    domain: str
    forward_only: bool
    settings: FunctionSettings
    input_fields: str
    state_fields: str
    state_version: int
    fields: PayloadFields
    application: str
    def __init__(self, name: _Optional[str] = ..., version: _Optional[int] = ..., protocol: _Optional[int] = ..., triggers: _Optional[_Union[TriggerList, _Mapping]] = ..., requests: _Optional[_Iterable[_Union[RequestDeclaration, _Mapping]]] = ..., entity: _Optional[str] = ..., tool: _Optional[_Union[ToolDeclaration, _Mapping]] = ..., strict: bool = ..., domain: _Optional[str] = ..., forward_only: bool = ..., settings: _Optional[_Union[FunctionSettings, _Mapping]] = ..., input_fields: _Optional[str] = ..., state_fields: _Optional[str] = ..., state_version: _Optional[int] = ..., fields: _Optional[_Union[PayloadFields, _Mapping]] = ..., application: _Optional[str] = ...) -> None: ...

class PayloadFields(_message.Message):
    __slots__ = ("input", "result")
    INPUT_FIELD_NUMBER: _ClassVar[int]
    RESULT_FIELD_NUMBER: _ClassVar[int]
    input: str
    result: str
    def __init__(self, input: _Optional[str] = ..., result: _Optional[str] = ...) -> None: ...

class FunctionSettings(_message.Message):
    __slots__ = ("time_limit_seconds", "masked_fields", "description", "input_schema")
    TIME_LIMIT_SECONDS_FIELD_NUMBER: _ClassVar[int]
    MASKED_FIELDS_FIELD_NUMBER: _ClassVar[int]
    DESCRIPTION_FIELD_NUMBER: _ClassVar[int]
    INPUT_SCHEMA_FIELD_NUMBER: _ClassVar[int]
    time_limit_seconds: int
    masked_fields: _containers.RepeatedScalarFieldContainer[str]
    description: str
    input_schema: str
    def __init__(self, time_limit_seconds: _Optional[int] = ..., masked_fields: _Optional[_Iterable[str]] = ..., description: _Optional[str] = ..., input_schema: _Optional[str] = ...) -> None: ...

class ToolDeclaration(_message.Message):
    __slots__ = ("enabled", "description", "input_schema", "output_schema")
    ENABLED_FIELD_NUMBER: _ClassVar[int]
    DESCRIPTION_FIELD_NUMBER: _ClassVar[int]
    INPUT_SCHEMA_FIELD_NUMBER: _ClassVar[int]
    OUTPUT_SCHEMA_FIELD_NUMBER: _ClassVar[int]
    enabled: bool
    description: str
    input_schema: str
    output_schema: str
    def __init__(self, enabled: bool = ..., description: _Optional[str] = ..., input_schema: _Optional[str] = ..., output_schema: _Optional[str] = ...) -> None: ...

class RequestDeclaration(_message.Message):
    __slots__ = ("name", "starts", "tool", "fields")
    NAME_FIELD_NUMBER: _ClassVar[int]
    STARTS_FIELD_NUMBER: _ClassVar[int]
    TOOL_FIELD_NUMBER: _ClassVar[int]
    FIELDS_FIELD_NUMBER: _ClassVar[int]
    name: str
    starts: bool
    tool: ToolDeclaration
    fields: PayloadFields
    def __init__(self, name: _Optional[str] = ..., starts: bool = ..., tool: _Optional[_Union[ToolDeclaration, _Mapping]] = ..., fields: _Optional[_Union[PayloadFields, _Mapping]] = ...) -> None: ...

class RegisterFunctionResponse(_message.Message):
    __slots__ = ("existing", "position", "protocol", "triggers", "settings")
    EXISTING_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    PROTOCOL_FIELD_NUMBER: _ClassVar[int]
    TRIGGERS_FIELD_NUMBER: _ClassVar[int]
    SETTINGS_FIELD_NUMBER: _ClassVar[int]
    existing: bool
    position: str
    protocol: int
    triggers: _containers.RepeatedCompositeFieldContainer[Declaration]
    settings: _containers.RepeatedCompositeFieldContainer[Declaration]
    def __init__(self, existing: bool = ..., position: _Optional[str] = ..., protocol: _Optional[int] = ..., triggers: _Optional[_Iterable[_Union[Declaration, _Mapping]]] = ..., settings: _Optional[_Iterable[_Union[Declaration, _Mapping]]] = ...) -> None: ...

class TriggerList(_message.Message):
    __slots__ = ("triggers",)
    TRIGGERS_FIELD_NUMBER: _ClassVar[int]
    triggers: _containers.RepeatedCompositeFieldContainer[Trigger]
    def __init__(self, triggers: _Optional[_Iterable[_Union[Trigger, _Mapping]]] = ...) -> None: ...

class Trigger(_message.Message):
    __slots__ = ("name", "cron", "event")
    NAME_FIELD_NUMBER: _ClassVar[int]
    CRON_FIELD_NUMBER: _ClassVar[int]
    EVENT_FIELD_NUMBER: _ClassVar[int]
    name: str
    cron: CronTrigger
    event: EventTrigger
    def __init__(self, name: _Optional[str] = ..., cron: _Optional[_Union[CronTrigger, _Mapping]] = ..., event: _Optional[_Union[EventTrigger, _Mapping]] = ...) -> None: ...

class CronTrigger(_message.Message):
    __slots__ = ("expression", "zone", "input", "overlap", "catchup", "jitter_seconds")
    EXPRESSION_FIELD_NUMBER: _ClassVar[int]
    ZONE_FIELD_NUMBER: _ClassVar[int]
    INPUT_FIELD_NUMBER: _ClassVar[int]
    OVERLAP_FIELD_NUMBER: _ClassVar[int]
    CATCHUP_FIELD_NUMBER: _ClassVar[int]
    JITTER_SECONDS_FIELD_NUMBER: _ClassVar[int]
    expression: str
    zone: str
    input: str
    overlap: str
    catchup: str
    jitter_seconds: int
    def __init__(self, expression: _Optional[str] = ..., zone: _Optional[str] = ..., input: _Optional[str] = ..., overlap: _Optional[str] = ..., catchup: _Optional[str] = ..., jitter_seconds: _Optional[int] = ...) -> None: ...

class EventTrigger(_message.Message):
    __slots__ = ("event", "condition", "key")
    EVENT_FIELD_NUMBER: _ClassVar[int]
    CONDITION_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    event: str
    condition: str
    key: str
    def __init__(self, event: _Optional[str] = ..., condition: _Optional[str] = ..., key: _Optional[str] = ...) -> None: ...

class Declaration(_message.Message):
    __slots__ = ("name", "state", "warning")
    class State(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        STATE_UNSPECIFIED: _ClassVar[Declaration.State]
        ACTIVE: _ClassVar[Declaration.State]
        EDITED: _ClassVar[Declaration.State]
        PAUSED: _ClassVar[Declaration.State]
        DELETED: _ClassVar[Declaration.State]
        OUTDATED: _ClassVar[Declaration.State]
        DENIED: _ClassVar[Declaration.State]
        SKIPPED: _ClassVar[Declaration.State]
    STATE_UNSPECIFIED: Declaration.State
    ACTIVE: Declaration.State
    EDITED: Declaration.State
    PAUSED: Declaration.State
    DELETED: Declaration.State
    OUTDATED: Declaration.State
    DENIED: Declaration.State
    SKIPPED: Declaration.State
    NAME_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    WARNING_FIELD_NUMBER: _ClassVar[int]
    name: str
    state: Declaration.State
    warning: str
    def __init__(self, name: _Optional[str] = ..., state: _Optional[_Union[Declaration.State, str]] = ..., warning: _Optional[str] = ...) -> None: ...

class RegisterStepsRequest(_message.Message):
    __slots__ = ("steps", "domain", "program", "application")
    STEPS_FIELD_NUMBER: _ClassVar[int]
    DOMAIN_FIELD_NUMBER: _ClassVar[int]
    PROGRAM_FIELD_NUMBER: _ClassVar[int]
    APPLICATION_FIELD_NUMBER: _ClassVar[int]
    steps: _containers.RepeatedCompositeFieldContainer[StepDefaults]
    domain: str
    program: str
    application: str
    def __init__(self, steps: _Optional[_Iterable[_Union[StepDefaults, _Mapping]]] = ..., domain: _Optional[str] = ..., program: _Optional[str] = ..., application: _Optional[str] = ...) -> None: ...

class StepDefaults(_message.Message):
    __slots__ = ("name", "retries", "retry_delay_seconds", "max_retry_delay_seconds", "backoff", "timeout_seconds", "total_timeout_seconds", "progress_timeout_seconds", "park", "fields", "compensation", "also_remote")
    class Backoff(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        BACKOFF_UNSPECIFIED: _ClassVar[StepDefaults.Backoff]
        FIXED: _ClassVar[StepDefaults.Backoff]
        LINEAR: _ClassVar[StepDefaults.Backoff]
        EXPONENTIAL: _ClassVar[StepDefaults.Backoff]
    BACKOFF_UNSPECIFIED: StepDefaults.Backoff
    FIXED: StepDefaults.Backoff
    LINEAR: StepDefaults.Backoff
    EXPONENTIAL: StepDefaults.Backoff
    NAME_FIELD_NUMBER: _ClassVar[int]
    RETRIES_FIELD_NUMBER: _ClassVar[int]
    RETRY_DELAY_SECONDS_FIELD_NUMBER: _ClassVar[int]
    MAX_RETRY_DELAY_SECONDS_FIELD_NUMBER: _ClassVar[int]
    BACKOFF_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_SECONDS_FIELD_NUMBER: _ClassVar[int]
    TOTAL_TIMEOUT_SECONDS_FIELD_NUMBER: _ClassVar[int]
    PROGRESS_TIMEOUT_SECONDS_FIELD_NUMBER: _ClassVar[int]
    PARK_FIELD_NUMBER: _ClassVar[int]
    FIELDS_FIELD_NUMBER: _ClassVar[int]
    COMPENSATION_FIELD_NUMBER: _ClassVar[int]
    ALSO_REMOTE_FIELD_NUMBER: _ClassVar[int]
    name: str
    retries: int
    retry_delay_seconds: int
    max_retry_delay_seconds: int
    backoff: StepDefaults.Backoff
    timeout_seconds: int
    total_timeout_seconds: int
    progress_timeout_seconds: int
    park: bool
    fields: PayloadFields
    compensation: str
    also_remote: bool
    def __init__(self, name: _Optional[str] = ..., retries: _Optional[int] = ..., retry_delay_seconds: _Optional[int] = ..., max_retry_delay_seconds: _Optional[int] = ..., backoff: _Optional[_Union[StepDefaults.Backoff, str]] = ..., timeout_seconds: _Optional[int] = ..., total_timeout_seconds: _Optional[int] = ..., progress_timeout_seconds: _Optional[int] = ..., park: bool = ..., fields: _Optional[_Union[PayloadFields, _Mapping]] = ..., compensation: _Optional[str] = ..., also_remote: bool = ...) -> None: ...

class RegisterStepsResponse(_message.Message):
    __slots__ = ("declarations", "position")
    DECLARATIONS_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    declarations: _containers.RepeatedCompositeFieldContainer[Declaration]
    position: str
    def __init__(self, declarations: _Optional[_Iterable[_Union[Declaration, _Mapping]]] = ..., position: _Optional[str] = ...) -> None: ...

class ListTriggersRequest(_message.Message):
    __slots__ = ("name", "read")
    NAME_FIELD_NUMBER: _ClassVar[int]
    READ_FIELD_NUMBER: _ClassVar[int]
    name: str
    read: _common_pb2.Read
    def __init__(self, name: _Optional[str] = ..., read: _Optional[_Union[_common_pb2.Read, _Mapping]] = ...) -> None: ...

class ListTriggersResponse(_message.Message):
    __slots__ = ("triggers", "position")
    TRIGGERS_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    triggers: _containers.RepeatedCompositeFieldContainer[DeclaredTrigger]
    position: str
    def __init__(self, triggers: _Optional[_Iterable[_Union[DeclaredTrigger, _Mapping]]] = ..., position: _Optional[str] = ...) -> None: ...

class DeclaredTrigger(_message.Message):
    __slots__ = ("name", "kind", "state", "source", "removed")
    NAME_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    SOURCE_FIELD_NUMBER: _ClassVar[int]
    REMOVED_FIELD_NUMBER: _ClassVar[int]
    name: str
    kind: str
    state: Declaration.State
    source: str
    removed: bool
    def __init__(self, name: _Optional[str] = ..., kind: _Optional[str] = ..., state: _Optional[_Union[Declaration.State, str]] = ..., source: _Optional[str] = ..., removed: bool = ...) -> None: ...

class ListRemovedFunctionsRequest(_message.Message):
    __slots__ = ("functions", "steps")
    FUNCTIONS_FIELD_NUMBER: _ClassVar[int]
    STEPS_FIELD_NUMBER: _ClassVar[int]
    functions: _containers.RepeatedScalarFieldContainer[str]
    steps: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, functions: _Optional[_Iterable[str]] = ..., steps: _Optional[_Iterable[str]] = ...) -> None: ...

class ListRemovedFunctionsResponse(_message.Message):
    __slots__ = ("functions", "uncertain")
    FUNCTIONS_FIELD_NUMBER: _ClassVar[int]
    UNCERTAIN_FIELD_NUMBER: _ClassVar[int]
    functions: _containers.RepeatedScalarFieldContainer[str]
    uncertain: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, functions: _Optional[_Iterable[str]] = ..., uncertain: _Optional[_Iterable[str]] = ...) -> None: ...

class ListFeaturesRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class ListFeaturesResponse(_message.Message):
    __slots__ = ("features",)
    FEATURES_FIELD_NUMBER: _ClassVar[int]
    features: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, features: _Optional[_Iterable[str]] = ...) -> None: ...

class ListCallsRequest(_message.Message):
    __slots__ = ("execution_id", "read", "inputs")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    FROM_FIELD_NUMBER: _ClassVar[int]
    READ_FIELD_NUMBER: _ClassVar[int]
    INPUTS_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    read: _common_pb2.Read
    inputs: bool
    def __init__(self, execution_id: _Optional[str] = ..., read: _Optional[_Union[_common_pb2.Read, _Mapping]] = ..., inputs: bool = ..., **kwargs) -> None: ...

class ListCallsResponse(_message.Message):
    __slots__ = ("journal", "position")
    JOURNAL_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    journal: Journal
    position: str
    def __init__(self, journal: _Optional[_Union[Journal, _Mapping]] = ..., position: _Optional[str] = ...) -> None: ...

class NewCall(_message.Message):
    __slots__ = ("ref", "kind", "name", "digest", "input", "local", "compensation", "version", "millis", "until", "shielded", "compensated_by", "interrupted", "replaces", "key", "domain", "request", "rejects", "child", "validated", "inline", "branch", "branch_known", "joined", "seen_failure", "handler", "strict", "repeats", "conflict", "may_repeat", "moved_value", "raise_errors", "location", "fields", "read_only", "after_new_field")
    class KeyConflict(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        JOIN: _ClassVar[NewCall.KeyConflict]
        FAIL: _ClassVar[NewCall.KeyConflict]
        FAIL_IF_RUNNING: _ClassVar[NewCall.KeyConflict]
    JOIN: NewCall.KeyConflict
    FAIL: NewCall.KeyConflict
    FAIL_IF_RUNNING: NewCall.KeyConflict
    REF_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    DIGEST_FIELD_NUMBER: _ClassVar[int]
    INPUT_FIELD_NUMBER: _ClassVar[int]
    LOCAL_FIELD_NUMBER: _ClassVar[int]
    COMPENSATION_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    MILLIS_FIELD_NUMBER: _ClassVar[int]
    UNTIL_FIELD_NUMBER: _ClassVar[int]
    SHIELDED_FIELD_NUMBER: _ClassVar[int]
    COMPENSATED_BY_FIELD_NUMBER: _ClassVar[int]
    INTERRUPTED_FIELD_NUMBER: _ClassVar[int]
    REPLACES_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    DOMAIN_FIELD_NUMBER: _ClassVar[int]
    REQUEST_FIELD_NUMBER: _ClassVar[int]
    REJECTS_FIELD_NUMBER: _ClassVar[int]
    CHILD_FIELD_NUMBER: _ClassVar[int]
    VALIDATED_FIELD_NUMBER: _ClassVar[int]
    INLINE_FIELD_NUMBER: _ClassVar[int]
    BRANCH_FIELD_NUMBER: _ClassVar[int]
    BRANCH_KNOWN_FIELD_NUMBER: _ClassVar[int]
    JOINED_FIELD_NUMBER: _ClassVar[int]
    SEEN_FAILURE_FIELD_NUMBER: _ClassVar[int]
    HANDLER_FIELD_NUMBER: _ClassVar[int]
    STRICT_FIELD_NUMBER: _ClassVar[int]
    REPEATS_FIELD_NUMBER: _ClassVar[int]
    CONFLICT_FIELD_NUMBER: _ClassVar[int]
    MAY_REPEAT_FIELD_NUMBER: _ClassVar[int]
    MOVED_VALUE_FIELD_NUMBER: _ClassVar[int]
    RAISE_ERRORS_FIELD_NUMBER: _ClassVar[int]
    LOCATION_FIELD_NUMBER: _ClassVar[int]
    FIELDS_FIELD_NUMBER: _ClassVar[int]
    READ_ONLY_FIELD_NUMBER: _ClassVar[int]
    AFTER_NEW_FIELD_FIELD_NUMBER: _ClassVar[int]
    ref: str
    kind: CallKind
    name: str
    digest: int
    input: str
    local: bool
    compensation: bool
    version: int
    millis: int
    until: _timestamp_pb2.Timestamp
    shielded: bool
    compensated_by: str
    interrupted: bool
    replaces: str
    key: str
    domain: str
    request: str
    rejects: bool
    child: bool
    validated: bool
    inline: bool
    branch: _containers.RepeatedCompositeFieldContainer[_call_pb2.BranchLevel]
    branch_known: bool
    joined: bool
    seen_failure: int
    handler: bool
    strict: bool
    repeats: str
    conflict: NewCall.KeyConflict
    may_repeat: str
    moved_value: bool
    raise_errors: bool
    location: str
    fields: str
    read_only: bool
    after_new_field: bool
    def __init__(self, ref: _Optional[str] = ..., kind: _Optional[_Union[CallKind, str]] = ..., name: _Optional[str] = ..., digest: _Optional[int] = ..., input: _Optional[str] = ..., local: bool = ..., compensation: bool = ..., version: _Optional[int] = ..., millis: _Optional[int] = ..., until: _Optional[_Union[_timestamp_pb2.Timestamp, _Mapping]] = ..., shielded: bool = ..., compensated_by: _Optional[str] = ..., interrupted: bool = ..., replaces: _Optional[str] = ..., key: _Optional[str] = ..., domain: _Optional[str] = ..., request: _Optional[str] = ..., rejects: bool = ..., child: bool = ..., validated: bool = ..., inline: bool = ..., branch: _Optional[_Iterable[_Union[_call_pb2.BranchLevel, _Mapping]]] = ..., branch_known: bool = ..., joined: bool = ..., seen_failure: _Optional[int] = ..., handler: bool = ..., strict: bool = ..., repeats: _Optional[str] = ..., conflict: _Optional[_Union[NewCall.KeyConflict, str]] = ..., may_repeat: _Optional[str] = ..., moved_value: bool = ..., raise_errors: bool = ..., location: _Optional[str] = ..., fields: _Optional[str] = ..., read_only: bool = ..., after_new_field: bool = ...) -> None: ...

class RecordedCall(_message.Message):
    __slots__ = ("id", "ref", "kind", "name", "digest", "outcome", "entry", "output", "reason", "compensation", "compensated_by", "changed_arguments", "cleanup", "request", "unvalidated", "inline", "branch", "strict", "key", "unknown_outcome", "retried", "after_failure", "handler", "refused", "held", "undecided", "same_as", "arrival", "deliver_at", "overtaken", "ended_millis", "clock_millis", "result_history", "keeps_signal", "input", "child_key", "argument_histories", "not_happened", "earlier_error", "orphaned", "after_new_field")
    class Outcome(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        OPEN: _ClassVar[RecordedCall.Outcome]
        COMPLETED: _ClassVar[RecordedCall.Outcome]
        FAILED: _ClassVar[RecordedCall.Outcome]
        TIMED_OUT: _ClassVar[RecordedCall.Outcome]
        CANCELED: _ClassVar[RecordedCall.Outcome]
        DROPPED: _ClassVar[RecordedCall.Outcome]
    OPEN: RecordedCall.Outcome
    COMPLETED: RecordedCall.Outcome
    FAILED: RecordedCall.Outcome
    TIMED_OUT: RecordedCall.Outcome
    CANCELED: RecordedCall.Outcome
    DROPPED: RecordedCall.Outcome
    ID_FIELD_NUMBER: _ClassVar[int]
    REF_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    DIGEST_FIELD_NUMBER: _ClassVar[int]
    OUTCOME_FIELD_NUMBER: _ClassVar[int]
    ENTRY_FIELD_NUMBER: _ClassVar[int]
    OUTPUT_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    COMPENSATION_FIELD_NUMBER: _ClassVar[int]
    COMPENSATED_BY_FIELD_NUMBER: _ClassVar[int]
    CHANGED_ARGUMENTS_FIELD_NUMBER: _ClassVar[int]
    CLEANUP_FIELD_NUMBER: _ClassVar[int]
    REQUEST_FIELD_NUMBER: _ClassVar[int]
    UNVALIDATED_FIELD_NUMBER: _ClassVar[int]
    INLINE_FIELD_NUMBER: _ClassVar[int]
    BRANCH_FIELD_NUMBER: _ClassVar[int]
    STRICT_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    UNKNOWN_OUTCOME_FIELD_NUMBER: _ClassVar[int]
    RETRIED_FIELD_NUMBER: _ClassVar[int]
    AFTER_FAILURE_FIELD_NUMBER: _ClassVar[int]
    HANDLER_FIELD_NUMBER: _ClassVar[int]
    REFUSED_FIELD_NUMBER: _ClassVar[int]
    HELD_FIELD_NUMBER: _ClassVar[int]
    UNDECIDED_FIELD_NUMBER: _ClassVar[int]
    SAME_AS_FIELD_NUMBER: _ClassVar[int]
    ARRIVAL_FIELD_NUMBER: _ClassVar[int]
    DELIVER_AT_FIELD_NUMBER: _ClassVar[int]
    OVERTAKEN_FIELD_NUMBER: _ClassVar[int]
    ENDED_MILLIS_FIELD_NUMBER: _ClassVar[int]
    CLOCK_MILLIS_FIELD_NUMBER: _ClassVar[int]
    RESULT_HISTORY_FIELD_NUMBER: _ClassVar[int]
    KEEPS_SIGNAL_FIELD_NUMBER: _ClassVar[int]
    INPUT_FIELD_NUMBER: _ClassVar[int]
    CHILD_KEY_FIELD_NUMBER: _ClassVar[int]
    ARGUMENT_HISTORIES_FIELD_NUMBER: _ClassVar[int]
    NOT_HAPPENED_FIELD_NUMBER: _ClassVar[int]
    EARLIER_ERROR_FIELD_NUMBER: _ClassVar[int]
    ORPHANED_FIELD_NUMBER: _ClassVar[int]
    AFTER_NEW_FIELD_FIELD_NUMBER: _ClassVar[int]
    id: int
    ref: str
    kind: CallKind
    name: str
    digest: int
    outcome: RecordedCall.Outcome
    entry: int
    output: str
    reason: str
    compensation: bool
    compensated_by: str
    changed_arguments: bool
    cleanup: bool
    request: str
    unvalidated: bool
    inline: bool
    branch: _containers.RepeatedCompositeFieldContainer[_call_pb2.BranchLevel]
    strict: bool
    key: str
    unknown_outcome: bool
    retried: bool
    after_failure: bool
    handler: bool
    refused: bool
    held: bool
    undecided: bool
    same_as: str
    arrival: int
    deliver_at: int
    overtaken: bool
    ended_millis: int
    clock_millis: int
    result_history: str
    keeps_signal: bool
    input: str
    child_key: str
    argument_histories: str
    not_happened: bool
    earlier_error: str
    orphaned: bool
    after_new_field: bool
    def __init__(self, id: _Optional[int] = ..., ref: _Optional[str] = ..., kind: _Optional[_Union[CallKind, str]] = ..., name: _Optional[str] = ..., digest: _Optional[int] = ..., outcome: _Optional[_Union[RecordedCall.Outcome, str]] = ..., entry: _Optional[int] = ..., output: _Optional[str] = ..., reason: _Optional[str] = ..., compensation: bool = ..., compensated_by: _Optional[str] = ..., changed_arguments: bool = ..., cleanup: bool = ..., request: _Optional[str] = ..., unvalidated: bool = ..., inline: bool = ..., branch: _Optional[_Iterable[_Union[_call_pb2.BranchLevel, _Mapping]]] = ..., strict: bool = ..., key: _Optional[str] = ..., unknown_outcome: bool = ..., retried: bool = ..., after_failure: bool = ..., handler: bool = ..., refused: bool = ..., held: bool = ..., undecided: bool = ..., same_as: _Optional[str] = ..., arrival: _Optional[int] = ..., deliver_at: _Optional[int] = ..., overtaken: bool = ..., ended_millis: _Optional[int] = ..., clock_millis: _Optional[int] = ..., result_history: _Optional[str] = ..., keeps_signal: bool = ..., input: _Optional[str] = ..., child_key: _Optional[str] = ..., argument_histories: _Optional[str] = ..., not_happened: bool = ..., earlier_error: _Optional[str] = ..., orphaned: bool = ..., after_new_field: bool = ...) -> None: ...

class Journal(_message.Message):
    __slots__ = ("task_id", "entries", "calls", "next", "caller", "rules", "code_order", "began_millis", "field_origins")
    TASK_ID_FIELD_NUMBER: _ClassVar[int]
    ENTRIES_FIELD_NUMBER: _ClassVar[int]
    CALLS_FIELD_NUMBER: _ClassVar[int]
    NEXT_FIELD_NUMBER: _ClassVar[int]
    CALLER_FIELD_NUMBER: _ClassVar[int]
    RULES_FIELD_NUMBER: _ClassVar[int]
    CODE_ORDER_FIELD_NUMBER: _ClassVar[int]
    BEGAN_MILLIS_FIELD_NUMBER: _ClassVar[int]
    FIELD_ORIGINS_FIELD_NUMBER: _ClassVar[int]
    task_id: str
    entries: int
    calls: _containers.RepeatedCompositeFieldContainer[RecordedCall]
    next: int
    caller: InlineCaller
    rules: FunctionRules
    code_order: bool
    began_millis: int
    field_origins: str
    def __init__(self, task_id: _Optional[str] = ..., entries: _Optional[int] = ..., calls: _Optional[_Iterable[_Union[RecordedCall, _Mapping]]] = ..., next: _Optional[int] = ..., caller: _Optional[_Union[InlineCaller, _Mapping]] = ..., rules: _Optional[_Union[FunctionRules, str]] = ..., code_order: bool = ..., began_millis: _Optional[int] = ..., field_origins: _Optional[str] = ...) -> None: ...

class InlineCaller(_message.Message):
    __slots__ = ("name", "version", "input", "value_seed", "loaded")
    NAME_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    INPUT_FIELD_NUMBER: _ClassVar[int]
    VALUE_SEED_FIELD_NUMBER: _ClassVar[int]
    LOADED_FIELD_NUMBER: _ClassVar[int]
    name: str
    version: int
    input: str
    value_seed: bytes
    loaded: bool
    def __init__(self, name: _Optional[str] = ..., version: _Optional[int] = ..., input: _Optional[str] = ..., value_seed: _Optional[bytes] = ..., loaded: bool = ...) -> None: ...

class AdvanceReport(_message.Message):
    __slots__ = ("known", "done", "calls", "drops", "suspend", "fail", "canceled", "protocol", "interrupts", "notes", "partial", "rules", "strict", "code_order", "clock_millis")
    KNOWN_FIELD_NUMBER: _ClassVar[int]
    DONE_FIELD_NUMBER: _ClassVar[int]
    CALLS_FIELD_NUMBER: _ClassVar[int]
    DROPS_FIELD_NUMBER: _ClassVar[int]
    SUSPEND_FIELD_NUMBER: _ClassVar[int]
    RETURN_FIELD_NUMBER: _ClassVar[int]
    FAIL_FIELD_NUMBER: _ClassVar[int]
    CANCELED_FIELD_NUMBER: _ClassVar[int]
    CONTINUE_FIELD_NUMBER: _ClassVar[int]
    PROTOCOL_FIELD_NUMBER: _ClassVar[int]
    INTERRUPTS_FIELD_NUMBER: _ClassVar[int]
    NOTES_FIELD_NUMBER: _ClassVar[int]
    PARTIAL_FIELD_NUMBER: _ClassVar[int]
    RULES_FIELD_NUMBER: _ClassVar[int]
    STRICT_FIELD_NUMBER: _ClassVar[int]
    CODE_ORDER_FIELD_NUMBER: _ClassVar[int]
    CLOCK_MILLIS_FIELD_NUMBER: _ClassVar[int]
    known: int
    done: StepResult
    calls: _containers.RepeatedCompositeFieldContainer[NewCall]
    drops: _containers.RepeatedScalarFieldContainer[str]
    suspend: SuspendFunction
    fail: FailFunction
    canceled: CancelFunction
    protocol: int
    interrupts: _containers.RepeatedScalarFieldContainer[str]
    notes: _containers.RepeatedCompositeFieldContainer[CallNote]
    partial: bool
    rules: FunctionRules
    strict: bool
    code_order: bool
    clock_millis: int
    def __init__(self, known: _Optional[int] = ..., done: _Optional[_Union[StepResult, _Mapping]] = ..., calls: _Optional[_Iterable[_Union[NewCall, _Mapping]]] = ..., drops: _Optional[_Iterable[str]] = ..., suspend: _Optional[_Union[SuspendFunction, _Mapping]] = ..., fail: _Optional[_Union[FailFunction, _Mapping]] = ..., canceled: _Optional[_Union[CancelFunction, _Mapping]] = ..., protocol: _Optional[int] = ..., interrupts: _Optional[_Iterable[str]] = ..., notes: _Optional[_Iterable[_Union[CallNote, _Mapping]]] = ..., partial: bool = ..., rules: _Optional[_Union[FunctionRules, str]] = ..., strict: bool = ..., code_order: bool = ..., clock_millis: _Optional[int] = ..., **kwargs) -> None: ...

class CallNote(_message.Message):
    __slots__ = ("ref", "kind", "reason", "deliver_at")
    class Kind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        KIND_UNSPECIFIED: _ClassVar[CallNote.Kind]
        CHANGED_ARGUMENTS: _ClassVar[CallNote.Kind]
        CLEANUP: _ClassVar[CallNote.Kind]
        REJECTED_SIGNAL: _ClassVar[CallNote.Kind]
        UNUSED: _ClassVar[CallNote.Kind]
        ACCEPTED: _ClassVar[CallNote.Kind]
        REACHED: _ClassVar[CallNote.Kind]
        REORDERED: _ClassVar[CallNote.Kind]
    KIND_UNSPECIFIED: CallNote.Kind
    CHANGED_ARGUMENTS: CallNote.Kind
    CLEANUP: CallNote.Kind
    REJECTED_SIGNAL: CallNote.Kind
    UNUSED: CallNote.Kind
    ACCEPTED: CallNote.Kind
    REACHED: CallNote.Kind
    REORDERED: CallNote.Kind
    REF_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    DELIVER_AT_FIELD_NUMBER: _ClassVar[int]
    ref: str
    kind: CallNote.Kind
    reason: str
    deliver_at: int
    def __init__(self, ref: _Optional[str] = ..., kind: _Optional[_Union[CallNote.Kind, str]] = ..., reason: _Optional[str] = ..., deliver_at: _Optional[int] = ...) -> None: ...

class StepResult(_message.Message):
    __slots__ = ("task_id", "lease", "output")
    TASK_ID_FIELD_NUMBER: _ClassVar[int]
    LEASE_FIELD_NUMBER: _ClassVar[int]
    OUTPUT_FIELD_NUMBER: _ClassVar[int]
    task_id: str
    lease: int
    output: str
    def __init__(self, task_id: _Optional[str] = ..., lease: _Optional[int] = ..., output: _Optional[str] = ...) -> None: ...

class SuspendFunction(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class ReturnFunction(_message.Message):
    __slots__ = ("output", "entity_state", "delete_entity")
    OUTPUT_FIELD_NUMBER: _ClassVar[int]
    ENTITY_STATE_FIELD_NUMBER: _ClassVar[int]
    DELETE_ENTITY_FIELD_NUMBER: _ClassVar[int]
    output: str
    entity_state: str
    delete_entity: bool
    def __init__(self, output: _Optional[str] = ..., entity_state: _Optional[str] = ..., delete_entity: bool = ...) -> None: ...

class FailFunction(_message.Message):
    __slots__ = ("reason", "output", "cause", "unhandled", "input_rejected")
    REASON_FIELD_NUMBER: _ClassVar[int]
    OUTPUT_FIELD_NUMBER: _ClassVar[int]
    CAUSE_FIELD_NUMBER: _ClassVar[int]
    UNHANDLED_FIELD_NUMBER: _ClassVar[int]
    INPUT_REJECTED_FIELD_NUMBER: _ClassVar[int]
    reason: str
    output: str
    cause: str
    unhandled: _containers.RepeatedScalarFieldContainer[str]
    input_rejected: bool
    def __init__(self, reason: _Optional[str] = ..., output: _Optional[str] = ..., cause: _Optional[str] = ..., unhandled: _Optional[_Iterable[str]] = ..., input_rejected: bool = ...) -> None: ...

class CancelFunction(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class ContinueFunction(_message.Message):
    __slots__ = ("input", "compensations")
    class Compensations(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        HOLD: _ClassVar[ContinueFunction.Compensations]
        KEEP: _ClassVar[ContinueFunction.Compensations]
        DISCARD: _ClassVar[ContinueFunction.Compensations]
    HOLD: ContinueFunction.Compensations
    KEEP: ContinueFunction.Compensations
    DISCARD: ContinueFunction.Compensations
    INPUT_FIELD_NUMBER: _ClassVar[int]
    COMPENSATIONS_FIELD_NUMBER: _ClassVar[int]
    input: str
    compensations: ContinueFunction.Compensations
    def __init__(self, input: _Optional[str] = ..., compensations: _Optional[_Union[ContinueFunction.Compensations, str]] = ...) -> None: ...

class AdvanceResult(_message.Message):
    __slots__ = ("entries", "released", "calls")
    ENTRIES_FIELD_NUMBER: _ClassVar[int]
    RELEASED_FIELD_NUMBER: _ClassVar[int]
    CALLS_FIELD_NUMBER: _ClassVar[int]
    entries: int
    released: bool
    calls: _containers.RepeatedCompositeFieldContainer[CallReceipt]
    def __init__(self, entries: _Optional[int] = ..., released: bool = ..., calls: _Optional[_Iterable[_Union[CallReceipt, _Mapping]]] = ...) -> None: ...

class CallReceipt(_message.Message):
    __slots__ = ("id", "task_id", "lease", "response_millis", "idempotency_key", "traceparent", "warning")
    ID_FIELD_NUMBER: _ClassVar[int]
    TASK_ID_FIELD_NUMBER: _ClassVar[int]
    LEASE_FIELD_NUMBER: _ClassVar[int]
    RESPONSE_MILLIS_FIELD_NUMBER: _ClassVar[int]
    IDEMPOTENCY_KEY_FIELD_NUMBER: _ClassVar[int]
    TRACEPARENT_FIELD_NUMBER: _ClassVar[int]
    WARNING_FIELD_NUMBER: _ClassVar[int]
    id: int
    task_id: str
    lease: int
    response_millis: int
    idempotency_key: str
    traceparent: str
    warning: str
    def __init__(self, id: _Optional[int] = ..., task_id: _Optional[str] = ..., lease: _Optional[int] = ..., response_millis: _Optional[int] = ..., idempotency_key: _Optional[str] = ..., traceparent: _Optional[str] = ..., warning: _Optional[str] = ...) -> None: ...

class ReadReport(_message.Message):
    __slots__ = ("above_entry", "protocol", "function_lease", "ordered_inbox", "inputs")
    FROM_FIELD_NUMBER: _ClassVar[int]
    ABOVE_ENTRY_FIELD_NUMBER: _ClassVar[int]
    PROTOCOL_FIELD_NUMBER: _ClassVar[int]
    FUNCTION_LEASE_FIELD_NUMBER: _ClassVar[int]
    ORDERED_INBOX_FIELD_NUMBER: _ClassVar[int]
    INPUTS_FIELD_NUMBER: _ClassVar[int]
    above_entry: int
    protocol: int
    function_lease: int
    ordered_inbox: bool
    inputs: bool
    def __init__(self, above_entry: _Optional[int] = ..., protocol: _Optional[int] = ..., function_lease: _Optional[int] = ..., ordered_inbox: bool = ..., inputs: bool = ..., **kwargs) -> None: ...
