"""Selects the namespace of a client.

A server of version 0.5.0 or earlier ignores the namespace header, and would write to the default namespace. A channel
with another namespace therefore sends no scoped request until its cluster has listed the feature "namespaces".
"""

import os
import re

# The operations that concern the whole cluster and ignore the namespace, and the feature check itself.
_UNSCOPED = re.compile(
    r"ClusterService/(?!Activity$)\w+|(Namespace|Provider)Service/\w+|FunctionService/Features"
    r"|RetentionService/(Erase|SetMemory)|AuditService/(SetSink|Status)"
    r"|AccessService/(GetLoginOptions|Logout|Report|SetMode|PutRole|DeleteRole)"
)


def resolve_namespace(option: str | None) -> str:
    """Returns the name from the option or the environment, or the empty string. Raises ValueError if it is invalid."""
    name = os.environ.get("PAWL_NAMESPACE", "") if option is None else option
    if not isinstance(name, str) or not re.fullmatch(r"([a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?)?", name):
        advice = "use 1 to 63 lower-case letters, digits or hyphens, with no hyphen at the start or end"
        raise ValueError(f"{'PAWL_NAMESPACE' if option is None else 'namespace'} is {name!r}; {advice}")
    return name


def is_custom(namespace: str) -> bool:
    """Reports whether a selected name, which may be empty, is a namespace that older servers lack."""
    return namespace not in ("", "default")


def is_scoped(service: str, method: str) -> bool:
    """Reports whether an RPC depends on the namespace."""
    return not _UNSCOPED.fullmatch(f"{service}/{method}")


def with_namespace_flag(message: str, namespace: str) -> str:
    """Adds --namespace to the commands that a message recommends."""
    if not is_custom(namespace):
        return message
    return re.sub(r"`(pawl (?:execution|entity) (?![^`]*--namespace)[^`]*)`", rf"`\1 --namespace {namespace}`", message)
