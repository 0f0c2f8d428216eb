"""Masks the credentials that a tool caches in the agent's context. Workers still read them."""

import json
import re
from typing import Any

from pawl._payload import MASKED_KEY, MASKED_VALUE

_CREDENTIAL = re.compile(
    r".*(token|secret|password|passphrase|credential|authorization|cookie|jwt|(api|access|secret|private)[-_]?key)s?",
    re.IGNORECASE,
)
_OPERATIONS = ("set", "append")


def mask_credentials(changes: dict[str, Any]) -> dict[str, Any]:
    """Moves each changed field that contains a credential below MASKED_KEY, and leaves its other data readable."""
    for operation in _OPERATIONS:
        for name, payload in list(changes.get(operation, {}).items()):
            if (redacted := _redact(payload, is_secret := bool(_CREDENTIAL.fullmatch(name)))) == payload:
                continue
            changes.setdefault(MASKED_KEY, {}).setdefault(operation, {})[name] = payload
            changes[operation][name] = redacted
            if is_secret:  # A 0.4.0 worker then fetches the credential again, instead of using the placeholder.
                del changes[operation][name]
    if (removed := changes.get("removed")) != _redact(removed, False):
        changes.setdefault(MASKED_KEY, {})["removed"], changes["removed"] = removed, []
    return changes


def unmask_credentials(changes: dict[str, Any]) -> dict[str, Any]:
    """Reverses mask_credentials, unless the changes come from a recording or from pawl.check."""
    if not isinstance(hidden := changes.get(MASKED_KEY), dict):
        return changes
    return changes | hidden | {name: changes.get(name, {}) | hidden.get(name, {}) for name in _OPERATIONS}


def _redact(data: Any, is_secret: bool) -> Any:
    if isinstance(data, dict):
        return {key: _redact(item, is_secret or bool(_CREDENTIAL.fullmatch(key))) for key, item in data.items()}
    if isinstance(data, list):
        return [_redact(item, is_secret) for item in data]
    return json.loads(MASKED_VALUE) if is_secret and data and isinstance(data, str) else data
