"""Decides when clients receive the text of a streamed run."""

import asyncio
import contextvars
import copy
from collections.abc import Iterable
from typing import Any

import agents
from agents import InputGuardrail, InputGuardrailResult

from pawl._agents.publication import Mode, publish, text_of
from pawl._agents.runs import AgentRun
from pawl._agents.steps import is_forward_only
from pawl._calls import since


class Publication:
    """The publication state of one run."""

    def __init__(self, mode: Mode, guardrails: Iterable[InputGuardrail[Any]] = ()) -> None:
        """The guardrails are the run's input guardrails, from observed_guardrail."""
        self.mode = mode
        self.withheld: list[tuple[str, list[tuple[str, str]]]] = []  # each model call's reference name and chunks
        self._pending = {id(guardrail) for guardrail in guardrails if guardrail.run_in_parallel}
        self._decided = asyncio.Event()
        self._error: Exception | None = None

    async def wait_for_guardrails(self) -> None:
        """Delays a live model call until the parallel input guardrails have passed, or raises their error.

        A guardrail is function code, so it cannot stop a step that is already publishing tokens.
        """
        # Executions of release 0.4 have recorded the model call first, and must keep that order.
        if self.mode == "live" and self._pending and since("pawl-input-guardrails"):
            await self._decided.wait()
            if self._error is not None:
                raise self._error

    def note_verdict(self, guardrail: InputGuardrail[Any], error: Exception | None) -> None:
        """Notes that a guardrail has finished. The error is None if it has passed."""
        if error is None:
            self._pending.discard(id(guardrail))
        self._error = self._error or error
        if self._error is not None or not self._pending:
            self._decided.set()

    async def release(self, run: AgentRun, output: Any) -> None:
        """Publishes the withheld text. A forward-only function publishes only the output, which guardrails check."""
        if self.mode == "checked" and is_forward_only():
            self.mode, self.withheld = "off", [(run.last_ref, [("text", text)])] if (text := text_of(output)) else []
        while self.withheld:
            await publish(run.steps, *self.withheld.pop(0))


current_publication: contextvars.ContextVar[Publication | None] = contextvars.ContextVar(
    "pawl.publication", default=None
)


def observed_guardrail(original: InputGuardrail[Any]) -> InputGuardrail[Any]:
    """Returns a copy that reports its verdict to the publication of the current run."""

    async def run(*args: Any, **kwargs: Any) -> InputGuardrailResult:
        publication = current_publication.get() or Publication("off")
        try:
            result = await original.run(*args, **kwargs)
        except Exception as error:
            publication.note_verdict(observed, error)
            raise
        tripped = result.output.tripwire_triggered
        publication.note_verdict(observed, agents.InputGuardrailTripwireTriggered(result) if tripped else None)
        return result

    observed = copy.copy(original)
    vars(observed)["run"] = run
    return observed
