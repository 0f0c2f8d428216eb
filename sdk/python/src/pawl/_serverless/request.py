"""Verifies the leader's wake requests, which are signed as Standard Webhooks."""

import base64
import contextlib
import hmac
import json
import time
from collections.abc import Mapping
from dataclasses import dataclass

MAX_BODY_BYTES = 4096
_TOLERANCE_SECONDS = 300


class WakeError(Exception):
    """A failure that the handler returns to the leader, with its HTTP status."""

    def __init__(self, status: int, message: str) -> None:
        super().__init__(message)
        self.status = status


@dataclass(frozen=True)
class WakeRequest:
    id: str
    build: str
    probe: bool


def verify(secret: str, headers: Mapping[str, str], body: bytes) -> WakeRequest:
    """Returns the request, or raises WakeError. The header names must be in lower case."""
    if not secret:
        raise WakeError(500, "the handler has no secret; set PAWL_WAKE_SECRET to the secret of the integration")
    request_id, timestamp = headers.get("webhook-id", ""), headers.get("webhook-timestamp", "")
    content = f"{request_id}.{timestamp}.".encode(errors="replace") + body
    expected = [b"v1," + base64.b64encode(hmac.digest(key, content, "sha256")) for key in _keys(secret)]
    received = headers.get("webhook-signature", "").encode(errors="replace").split()
    if not any(hmac.compare_digest(a, b) for a in expected for b in received):
        raise WakeError(401, "the signature is invalid; set PAWL_WAKE_SECRET to the secret of the integration")
    if not timestamp.isdecimal() or abs(int(time.time()) - int(timestamp)) > _TOLERANCE_SECONDS:
        raise WakeError(401, "the request has expired; synchronize the clocks of the cluster and the platform")
    with contextlib.suppress(ValueError, KeyError, TypeError):
        if (message := json.loads(body))["type"] == "pawl.wake":
            return WakeRequest(request_id, message["build"], bool(message.get("probe")))
    raise WakeError(400, "the body is not a wake request")


def _keys(secret: str) -> list[bytes]:
    keys = [secret.encode()]
    with contextlib.suppress(ValueError):
        encoded = secret.removeprefix("whsec_").strip().rstrip("=")
        keys.append(base64.b64decode(encoded + "=" * (-len(encoded) % 4), altchars="-_", validate=True))
    return [key for key in keys if key]
