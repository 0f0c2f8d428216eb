from google.protobuf import timestamp_pb2 as _timestamp_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Iterable as _Iterable, Mapping as _Mapping, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class AccessMode(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    ACCESS_MODE_UNSPECIFIED: _ClassVar[AccessMode]
    ACCESS_MODE_OPEN: _ClassVar[AccessMode]
    ACCESS_MODE_ENFORCED: _ClassVar[AccessMode]
ACCESS_MODE_UNSPECIFIED: AccessMode
ACCESS_MODE_OPEN: AccessMode
ACCESS_MODE_ENFORCED: AccessMode

class AccessChangeResponse(_message.Message):
    __slots__ = ("position", "pending_nodes", "warnings")
    POSITION_FIELD_NUMBER: _ClassVar[int]
    PENDING_NODES_FIELD_NUMBER: _ClassVar[int]
    WARNINGS_FIELD_NUMBER: _ClassVar[int]
    position: str
    pending_nodes: _containers.RepeatedScalarFieldContainer[str]
    warnings: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, position: _Optional[str] = ..., pending_nodes: _Optional[_Iterable[str]] = ..., warnings: _Optional[_Iterable[str]] = ...) -> None: ...

class GetLoginOptionsRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class GetLoginOptionsResponse(_message.Message):
    __slots__ = ("mode", "providers", "key_required")
    MODE_FIELD_NUMBER: _ClassVar[int]
    PROVIDERS_FIELD_NUMBER: _ClassVar[int]
    KEY_REQUIRED_FIELD_NUMBER: _ClassVar[int]
    mode: AccessMode
    providers: _containers.RepeatedCompositeFieldContainer[LoginProvider]
    key_required: bool
    def __init__(self, mode: _Optional[_Union[AccessMode, str]] = ..., providers: _Optional[_Iterable[_Union[LoginProvider, _Mapping]]] = ..., key_required: bool = ...) -> None: ...

class LoginProvider(_message.Message):
    __slots__ = ("name", "display_name")
    NAME_FIELD_NUMBER: _ClassVar[int]
    DISPLAY_NAME_FIELD_NUMBER: _ClassVar[int]
    name: str
    display_name: str
    def __init__(self, name: _Optional[str] = ..., display_name: _Optional[str] = ...) -> None: ...

class WhoAmIRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class WhoAmIResponse(_message.Message):
    __slots__ = ("subject", "name", "groups", "token_id", "expires", "mode", "permissions", "roles", "denied_procedures", "namespace")
    class DeniedProceduresEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    SUBJECT_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    GROUPS_FIELD_NUMBER: _ClassVar[int]
    TOKEN_ID_FIELD_NUMBER: _ClassVar[int]
    EXPIRES_FIELD_NUMBER: _ClassVar[int]
    MODE_FIELD_NUMBER: _ClassVar[int]
    PERMISSIONS_FIELD_NUMBER: _ClassVar[int]
    ROLES_FIELD_NUMBER: _ClassVar[int]
    DENIED_PROCEDURES_FIELD_NUMBER: _ClassVar[int]
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    subject: str
    name: str
    groups: _containers.RepeatedScalarFieldContainer[str]
    token_id: str
    expires: _timestamp_pb2.Timestamp
    mode: AccessMode
    permissions: _containers.RepeatedCompositeFieldContainer[HeldPermission]
    roles: _containers.RepeatedScalarFieldContainer[str]
    denied_procedures: _containers.ScalarMap[str, str]
    namespace: str
    def __init__(self, subject: _Optional[str] = ..., name: _Optional[str] = ..., groups: _Optional[_Iterable[str]] = ..., token_id: _Optional[str] = ..., expires: _Optional[_Union[_timestamp_pb2.Timestamp, _Mapping]] = ..., mode: _Optional[_Union[AccessMode, str]] = ..., permissions: _Optional[_Iterable[_Union[HeldPermission, _Mapping]]] = ..., roles: _Optional[_Iterable[str]] = ..., denied_procedures: _Optional[_Mapping[str, str]] = ..., namespace: _Optional[str] = ...) -> None: ...

class HeldPermission(_message.Message):
    __slots__ = ("permission", "patterns")
    PERMISSION_FIELD_NUMBER: _ClassVar[int]
    PATTERNS_FIELD_NUMBER: _ClassVar[int]
    permission: str
    patterns: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, permission: _Optional[str] = ..., patterns: _Optional[_Iterable[str]] = ...) -> None: ...

class LogoutRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class LogoutResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class CanRequest(_message.Message):
    __slots__ = ("permission", "name", "subject", "groups")
    PERMISSION_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    SUBJECT_FIELD_NUMBER: _ClassVar[int]
    GROUPS_FIELD_NUMBER: _ClassVar[int]
    permission: str
    name: str
    subject: str
    groups: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, permission: _Optional[str] = ..., name: _Optional[str] = ..., subject: _Optional[str] = ..., groups: _Optional[_Iterable[str]] = ...) -> None: ...

class CanResponse(_message.Message):
    __slots__ = ("allowed", "reason")
    ALLOWED_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    allowed: bool
    reason: str
    def __init__(self, allowed: bool = ..., reason: _Optional[str] = ...) -> None: ...

class Account(_message.Message):
    __slots__ = ("name", "description", "disabled", "bindings", "token_count", "created", "updated", "created_by")
    NAME_FIELD_NUMBER: _ClassVar[int]
    DESCRIPTION_FIELD_NUMBER: _ClassVar[int]
    DISABLED_FIELD_NUMBER: _ClassVar[int]
    BINDINGS_FIELD_NUMBER: _ClassVar[int]
    TOKEN_COUNT_FIELD_NUMBER: _ClassVar[int]
    CREATED_FIELD_NUMBER: _ClassVar[int]
    UPDATED_FIELD_NUMBER: _ClassVar[int]
    CREATED_BY_FIELD_NUMBER: _ClassVar[int]
    name: str
    description: str
    disabled: bool
    bindings: _containers.RepeatedCompositeFieldContainer[Binding]
    token_count: int
    created: _timestamp_pb2.Timestamp
    updated: _timestamp_pb2.Timestamp
    created_by: str
    def __init__(self, name: _Optional[str] = ..., description: _Optional[str] = ..., disabled: bool = ..., bindings: _Optional[_Iterable[_Union[Binding, _Mapping]]] = ..., token_count: _Optional[int] = ..., created: _Optional[_Union[_timestamp_pb2.Timestamp, _Mapping]] = ..., updated: _Optional[_Union[_timestamp_pb2.Timestamp, _Mapping]] = ..., created_by: _Optional[str] = ...) -> None: ...

class PutAccountRequest(_message.Message):
    __slots__ = ("name", "description", "disabled", "create_only", "roles", "patterns", "request_id", "update_only")
    NAME_FIELD_NUMBER: _ClassVar[int]
    DESCRIPTION_FIELD_NUMBER: _ClassVar[int]
    DISABLED_FIELD_NUMBER: _ClassVar[int]
    CREATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    ROLES_FIELD_NUMBER: _ClassVar[int]
    PATTERNS_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    UPDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    name: str
    description: str
    disabled: bool
    create_only: bool
    roles: _containers.RepeatedScalarFieldContainer[str]
    patterns: _containers.RepeatedScalarFieldContainer[str]
    request_id: str
    update_only: bool
    def __init__(self, name: _Optional[str] = ..., description: _Optional[str] = ..., disabled: bool = ..., create_only: bool = ..., roles: _Optional[_Iterable[str]] = ..., patterns: _Optional[_Iterable[str]] = ..., request_id: _Optional[str] = ..., update_only: bool = ...) -> None: ...

class PutAccountResponse(_message.Message):
    __slots__ = ("account", "position", "pending_nodes")
    ACCOUNT_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    PENDING_NODES_FIELD_NUMBER: _ClassVar[int]
    account: Account
    position: str
    pending_nodes: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, account: _Optional[_Union[Account, _Mapping]] = ..., position: _Optional[str] = ..., pending_nodes: _Optional[_Iterable[str]] = ...) -> None: ...

class ListAccountsRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class ListAccountsResponse(_message.Message):
    __slots__ = ("accounts",)
    ACCOUNTS_FIELD_NUMBER: _ClassVar[int]
    accounts: _containers.RepeatedCompositeFieldContainer[Account]
    def __init__(self, accounts: _Optional[_Iterable[_Union[Account, _Mapping]]] = ...) -> None: ...

class DeleteAccountRequest(_message.Message):
    __slots__ = ("name", "request_id")
    NAME_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    name: str
    request_id: str
    def __init__(self, name: _Optional[str] = ..., request_id: _Optional[str] = ...) -> None: ...

class Token(_message.Message):
    __slots__ = ("id", "subject", "description", "groups", "disabled", "created", "expires", "created_by", "expired")
    ID_FIELD_NUMBER: _ClassVar[int]
    SUBJECT_FIELD_NUMBER: _ClassVar[int]
    DESCRIPTION_FIELD_NUMBER: _ClassVar[int]
    GROUPS_FIELD_NUMBER: _ClassVar[int]
    DISABLED_FIELD_NUMBER: _ClassVar[int]
    CREATED_FIELD_NUMBER: _ClassVar[int]
    EXPIRES_FIELD_NUMBER: _ClassVar[int]
    CREATED_BY_FIELD_NUMBER: _ClassVar[int]
    EXPIRED_FIELD_NUMBER: _ClassVar[int]
    id: str
    subject: str
    description: str
    groups: _containers.RepeatedScalarFieldContainer[str]
    disabled: bool
    created: _timestamp_pb2.Timestamp
    expires: _timestamp_pb2.Timestamp
    created_by: str
    expired: bool
    def __init__(self, id: _Optional[str] = ..., subject: _Optional[str] = ..., description: _Optional[str] = ..., groups: _Optional[_Iterable[str]] = ..., disabled: bool = ..., created: _Optional[_Union[_timestamp_pb2.Timestamp, _Mapping]] = ..., expires: _Optional[_Union[_timestamp_pb2.Timestamp, _Mapping]] = ..., created_by: _Optional[str] = ..., expired: bool = ...) -> None: ...

class IssueTokenRequest(_message.Message):
    __slots__ = ("account", "description", "ttl_seconds", "no_expiry")
    ACCOUNT_FIELD_NUMBER: _ClassVar[int]
    DESCRIPTION_FIELD_NUMBER: _ClassVar[int]
    TTL_SECONDS_FIELD_NUMBER: _ClassVar[int]
    NO_EXPIRY_FIELD_NUMBER: _ClassVar[int]
    account: str
    description: str
    ttl_seconds: int
    no_expiry: bool
    def __init__(self, account: _Optional[str] = ..., description: _Optional[str] = ..., ttl_seconds: _Optional[int] = ..., no_expiry: bool = ...) -> None: ...

class IssueTokenResponse(_message.Message):
    __slots__ = ("secret", "token", "conductor_secret", "position")
    SECRET_FIELD_NUMBER: _ClassVar[int]
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    CONDUCTOR_SECRET_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    secret: str
    token: Token
    conductor_secret: str
    position: str
    def __init__(self, secret: _Optional[str] = ..., token: _Optional[_Union[Token, _Mapping]] = ..., conductor_secret: _Optional[str] = ..., position: _Optional[str] = ...) -> None: ...

class ListTokensRequest(_message.Message):
    __slots__ = ("subject",)
    SUBJECT_FIELD_NUMBER: _ClassVar[int]
    subject: str
    def __init__(self, subject: _Optional[str] = ...) -> None: ...

class ListTokensResponse(_message.Message):
    __slots__ = ("tokens", "warning")
    TOKENS_FIELD_NUMBER: _ClassVar[int]
    WARNING_FIELD_NUMBER: _ClassVar[int]
    tokens: _containers.RepeatedCompositeFieldContainer[Token]
    warning: str
    def __init__(self, tokens: _Optional[_Iterable[_Union[Token, _Mapping]]] = ..., warning: _Optional[str] = ...) -> None: ...

class RevokeTokenRequest(_message.Message):
    __slots__ = ("id", "subject", "request_id")
    ID_FIELD_NUMBER: _ClassVar[int]
    SUBJECT_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    id: str
    subject: str
    request_id: str
    def __init__(self, id: _Optional[str] = ..., subject: _Optional[str] = ..., request_id: _Optional[str] = ...) -> None: ...

class Role(_message.Message):
    __slots__ = ("name", "description", "permissions", "built_in", "takes_patterns")
    NAME_FIELD_NUMBER: _ClassVar[int]
    DESCRIPTION_FIELD_NUMBER: _ClassVar[int]
    PERMISSIONS_FIELD_NUMBER: _ClassVar[int]
    BUILT_IN_FIELD_NUMBER: _ClassVar[int]
    TAKES_PATTERNS_FIELD_NUMBER: _ClassVar[int]
    name: str
    description: str
    permissions: _containers.RepeatedScalarFieldContainer[str]
    built_in: bool
    takes_patterns: bool
    def __init__(self, name: _Optional[str] = ..., description: _Optional[str] = ..., permissions: _Optional[_Iterable[str]] = ..., built_in: bool = ..., takes_patterns: bool = ...) -> None: ...

class PutRoleRequest(_message.Message):
    __slots__ = ("name", "description", "permissions", "request_id")
    NAME_FIELD_NUMBER: _ClassVar[int]
    DESCRIPTION_FIELD_NUMBER: _ClassVar[int]
    PERMISSIONS_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    name: str
    description: str
    permissions: _containers.RepeatedScalarFieldContainer[str]
    request_id: str
    def __init__(self, name: _Optional[str] = ..., description: _Optional[str] = ..., permissions: _Optional[_Iterable[str]] = ..., request_id: _Optional[str] = ...) -> None: ...

class ListRolesRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class ListRolesResponse(_message.Message):
    __slots__ = ("roles", "permissions")
    ROLES_FIELD_NUMBER: _ClassVar[int]
    PERMISSIONS_FIELD_NUMBER: _ClassVar[int]
    roles: _containers.RepeatedCompositeFieldContainer[Role]
    permissions: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, roles: _Optional[_Iterable[_Union[Role, _Mapping]]] = ..., permissions: _Optional[_Iterable[str]] = ...) -> None: ...

class DeleteRoleRequest(_message.Message):
    __slots__ = ("name", "request_id")
    NAME_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    name: str
    request_id: str
    def __init__(self, name: _Optional[str] = ..., request_id: _Optional[str] = ...) -> None: ...

class Binding(_message.Message):
    __slots__ = ("subject", "role", "patterns", "namespace")
    SUBJECT_FIELD_NUMBER: _ClassVar[int]
    ROLE_FIELD_NUMBER: _ClassVar[int]
    PATTERNS_FIELD_NUMBER: _ClassVar[int]
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    subject: str
    role: str
    patterns: _containers.RepeatedScalarFieldContainer[str]
    namespace: str
    def __init__(self, subject: _Optional[str] = ..., role: _Optional[str] = ..., patterns: _Optional[_Iterable[str]] = ..., namespace: _Optional[str] = ...) -> None: ...

class PutBindingRequest(_message.Message):
    __slots__ = ("binding", "request_id")
    BINDING_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    binding: Binding
    request_id: str
    def __init__(self, binding: _Optional[_Union[Binding, _Mapping]] = ..., request_id: _Optional[str] = ...) -> None: ...

class ListBindingsRequest(_message.Message):
    __slots__ = ("subject", "all_namespaces")
    SUBJECT_FIELD_NUMBER: _ClassVar[int]
    ALL_NAMESPACES_FIELD_NUMBER: _ClassVar[int]
    subject: str
    all_namespaces: bool
    def __init__(self, subject: _Optional[str] = ..., all_namespaces: bool = ...) -> None: ...

class ListBindingsResponse(_message.Message):
    __slots__ = ("bindings", "other_bindings", "incomplete")
    BINDINGS_FIELD_NUMBER: _ClassVar[int]
    OTHER_BINDINGS_FIELD_NUMBER: _ClassVar[int]
    INCOMPLETE_FIELD_NUMBER: _ClassVar[int]
    bindings: _containers.RepeatedCompositeFieldContainer[Binding]
    other_bindings: _containers.RepeatedCompositeFieldContainer[Binding]
    incomplete: bool
    def __init__(self, bindings: _Optional[_Iterable[_Union[Binding, _Mapping]]] = ..., other_bindings: _Optional[_Iterable[_Union[Binding, _Mapping]]] = ..., incomplete: bool = ...) -> None: ...

class DeleteBindingRequest(_message.Message):
    __slots__ = ("subject", "role", "request_id")
    SUBJECT_FIELD_NUMBER: _ClassVar[int]
    ROLE_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    subject: str
    role: str
    request_id: str
    def __init__(self, subject: _Optional[str] = ..., role: _Optional[str] = ..., request_id: _Optional[str] = ...) -> None: ...

class SetModeRequest(_message.Message):
    __slots__ = ("mode", "force", "request_id", "dry_run")
    MODE_FIELD_NUMBER: _ClassVar[int]
    FORCE_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    DRY_RUN_FIELD_NUMBER: _ClassVar[int]
    mode: AccessMode
    force: bool
    request_id: str
    dry_run: bool
    def __init__(self, mode: _Optional[_Union[AccessMode, str]] = ..., force: bool = ..., request_id: _Optional[str] = ..., dry_run: bool = ...) -> None: ...

class AccessReportRequest(_message.Message):
    __slots__ = ("since_seconds",)
    SINCE_SECONDS_FIELD_NUMBER: _ClassVar[int]
    since_seconds: int
    def __init__(self, since_seconds: _Optional[int] = ...) -> None: ...

class AccessReportResponse(_message.Message):
    __slots__ = ("mode", "findings", "unreached_nodes", "truncated")
    MODE_FIELD_NUMBER: _ClassVar[int]
    FINDINGS_FIELD_NUMBER: _ClassVar[int]
    UNREACHED_NODES_FIELD_NUMBER: _ClassVar[int]
    TRUNCATED_FIELD_NUMBER: _ClassVar[int]
    mode: AccessMode
    findings: _containers.RepeatedCompositeFieldContainer[AccessFinding]
    unreached_nodes: _containers.RepeatedScalarFieldContainer[str]
    truncated: bool
    def __init__(self, mode: _Optional[_Union[AccessMode, str]] = ..., findings: _Optional[_Iterable[_Union[AccessFinding, _Mapping]]] = ..., unreached_nodes: _Optional[_Iterable[str]] = ..., truncated: bool = ...) -> None: ...

class AccessFinding(_message.Message):
    __slots__ = ("problem", "subject", "token_id", "source", "user_agent", "operation", "permission", "count", "last_seen", "node")
    PROBLEM_FIELD_NUMBER: _ClassVar[int]
    SUBJECT_FIELD_NUMBER: _ClassVar[int]
    TOKEN_ID_FIELD_NUMBER: _ClassVar[int]
    SOURCE_FIELD_NUMBER: _ClassVar[int]
    USER_AGENT_FIELD_NUMBER: _ClassVar[int]
    OPERATION_FIELD_NUMBER: _ClassVar[int]
    PERMISSION_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    LAST_SEEN_FIELD_NUMBER: _ClassVar[int]
    NODE_FIELD_NUMBER: _ClassVar[int]
    problem: str
    subject: str
    token_id: str
    source: str
    user_agent: str
    operation: str
    permission: str
    count: int
    last_seen: _timestamp_pb2.Timestamp
    node: str
    def __init__(self, problem: _Optional[str] = ..., subject: _Optional[str] = ..., token_id: _Optional[str] = ..., source: _Optional[str] = ..., user_agent: _Optional[str] = ..., operation: _Optional[str] = ..., permission: _Optional[str] = ..., count: _Optional[int] = ..., last_seen: _Optional[_Union[_timestamp_pb2.Timestamp, _Mapping]] = ..., node: _Optional[str] = ...) -> None: ...

class Provider(_message.Message):
    __slots__ = ("name", "display_name", "issuer", "client_id", "has_client_secret", "redirect_url", "scopes", "audiences", "algorithms", "groups_claim", "ca", "created", "updated", "subject_claim", "jwks", "jwks_url")
    NAME_FIELD_NUMBER: _ClassVar[int]
    DISPLAY_NAME_FIELD_NUMBER: _ClassVar[int]
    ISSUER_FIELD_NUMBER: _ClassVar[int]
    CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    HAS_CLIENT_SECRET_FIELD_NUMBER: _ClassVar[int]
    REDIRECT_URL_FIELD_NUMBER: _ClassVar[int]
    SCOPES_FIELD_NUMBER: _ClassVar[int]
    AUDIENCES_FIELD_NUMBER: _ClassVar[int]
    ALGORITHMS_FIELD_NUMBER: _ClassVar[int]
    GROUPS_CLAIM_FIELD_NUMBER: _ClassVar[int]
    CA_FIELD_NUMBER: _ClassVar[int]
    CREATED_FIELD_NUMBER: _ClassVar[int]
    UPDATED_FIELD_NUMBER: _ClassVar[int]
    SUBJECT_CLAIM_FIELD_NUMBER: _ClassVar[int]
    JWKS_FIELD_NUMBER: _ClassVar[int]
    JWKS_URL_FIELD_NUMBER: _ClassVar[int]
    name: str
    display_name: str
    issuer: str
    client_id: str
    has_client_secret: bool
    redirect_url: str
    scopes: _containers.RepeatedScalarFieldContainer[str]
    audiences: _containers.RepeatedScalarFieldContainer[str]
    algorithms: _containers.RepeatedScalarFieldContainer[str]
    groups_claim: str
    ca: str
    created: _timestamp_pb2.Timestamp
    updated: _timestamp_pb2.Timestamp
    subject_claim: str
    jwks: str
    jwks_url: str
    def __init__(self, name: _Optional[str] = ..., display_name: _Optional[str] = ..., issuer: _Optional[str] = ..., client_id: _Optional[str] = ..., has_client_secret: bool = ..., redirect_url: _Optional[str] = ..., scopes: _Optional[_Iterable[str]] = ..., audiences: _Optional[_Iterable[str]] = ..., algorithms: _Optional[_Iterable[str]] = ..., groups_claim: _Optional[str] = ..., ca: _Optional[str] = ..., created: _Optional[_Union[_timestamp_pb2.Timestamp, _Mapping]] = ..., updated: _Optional[_Union[_timestamp_pb2.Timestamp, _Mapping]] = ..., subject_claim: _Optional[str] = ..., jwks: _Optional[str] = ..., jwks_url: _Optional[str] = ...) -> None: ...

class PutProviderRequest(_message.Message):
    __slots__ = ("source", "request_id")
    SOURCE_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    source: str
    request_id: str
    def __init__(self, source: _Optional[str] = ..., request_id: _Optional[str] = ...) -> None: ...

class PutProviderResponse(_message.Message):
    __slots__ = ("provider", "warnings", "position")
    PROVIDER_FIELD_NUMBER: _ClassVar[int]
    WARNINGS_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    provider: Provider
    warnings: _containers.RepeatedScalarFieldContainer[str]
    position: str
    def __init__(self, provider: _Optional[_Union[Provider, _Mapping]] = ..., warnings: _Optional[_Iterable[str]] = ..., position: _Optional[str] = ...) -> None: ...

class ListProvidersRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class ListProvidersResponse(_message.Message):
    __slots__ = ("providers",)
    PROVIDERS_FIELD_NUMBER: _ClassVar[int]
    providers: _containers.RepeatedCompositeFieldContainer[Provider]
    def __init__(self, providers: _Optional[_Iterable[_Union[Provider, _Mapping]]] = ...) -> None: ...

class DeleteProviderRequest(_message.Message):
    __slots__ = ("name", "request_id")
    NAME_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    name: str
    request_id: str
    def __init__(self, name: _Optional[str] = ..., request_id: _Optional[str] = ...) -> None: ...
