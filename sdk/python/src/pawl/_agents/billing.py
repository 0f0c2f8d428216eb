"""Limits and counts the tokens that failed attempts use in a forward-only function.

A failing step is normally retried for a day. That costs nothing during an outage, but a provider bills each response
that arrives broken. The counts are kept in the step's checkpoint, beside any value that a tool has saved there.
"""

import contextlib
import json
from collections import Counter
from collections.abc import Iterator

from pawl._agents.provider_errors import Rejected
from pawl._errors import Defect, DefectAfterEffect, Exhausted, Failure, PawlError, Snooze, Terminal
from pawl._payload import causes_of, message_of
from pawl._worker.attempt import attempt, checkpoint, checkpoint_text, present_checkpoint

MAX_BILLED_RETRIES = 5
_KEY = "pawl.billing"
# The HTTP clients of the frameworks have no common base class. After these errors, they have sent no request.
_NOT_SENT = ("ConnectError", "ConnectTimeout", "PoolTimeout", "ConnectionRefusedError", "ClientConnectorError")


class Bill:
    """The billed failures of the current step. Create it at the start of an attempt.

    Attributes:
        tokens: The input and output tokens of the failed attempts.
    """

    def __init__(self, limited: bool, is_model_call: bool) -> None:
        """Without limited, the step's own options end its retries."""
        self._number, self._limited, self._is_model_call = attempt().number, limited, is_model_call
        saved = json.loads(checkpoint_text() or "{}")
        if state := saved.get(_KEY, {}) if isinstance(saved, dict) else {}:
            present_checkpoint(json.dumps(saved["value"]) if "value" in saved else "")
        self.tokens: Counter[str] = Counter(state.get("counts"))
        self._failures: int = state.get("failures", 0)
        if is_model_call:  # An attempt that has timed out or crashed has probably sent its request.
            self._failures += max(self._number - 1 - state.get("attempt", 0), 0)

    @contextlib.contextmanager
    def count_failures(self) -> Iterator[None]:
        """Parks the call at its limit. The block of a tool must add its tokens before it raises an error."""
        before = self.tokens.total()
        self._check_limit(None)
        try:
            yield
        except Exception as error:
            if _is_retried(error):
                self._failures += _is_billed(error) if self._is_model_call else self.tokens.total() > before
                self._check_limit(error)
            if self._is_model_call or self.tokens:
                self._save()
            raise

    def _check_limit(self, error: Exception | None) -> None:
        if self._limited and self._failures > MAX_BILLED_RETRIES:
            count, self._failures = self._failures, 0
            self._save()
            last = "the last one has not reported its result" if error is None else message_of(error)
            kind = "Error" if error is None else getattr(error, "type", "") or type(error).__name__
            raise Exhausted(f"{count} attempts have failed after they used tokens: {last}", type=kind) from error

    def _save(self) -> None:
        state = {"attempt": self._number, "failures": self._failures, "counts": dict(self.tokens)}
        own = {"value": json.loads(text)} if (text := checkpoint_text()) else {}
        with contextlib.suppress(PawlError):  # The attempt must report its own error.
            checkpoint({_KEY: state, **own})


def _is_retried(error: Exception) -> bool:
    if isinstance(error, Snooze | DefectAfterEffect):
        return False
    return isinstance(error, Defect | Rejected) or not isinstance(error, Terminal)


def _is_billed(error: BaseException) -> bool:
    """Reports whether the provider may have generated a response. It has not if it has returned an HTTP error."""
    if isinstance(error, BaseExceptionGroup):
        return any(map(_is_billed, error.exceptions))
    data = error.data if isinstance(error, Failure) and isinstance(error.data, dict) else {}
    if isinstance(error, Defect) or data.get("status") or getattr(error, "status_code", None):
        return bool(data.get("inStream") or getattr(error, "in_stream", False))
    return not any(type(cause).__name__ in _NOT_SENT for cause in (error, *causes_of(error)))
