"""The option publish, which says what the clients of an execution's stream see of a run."""

from typing import Any, Literal, NoReturn, get_args

from pawl._agents.records import has_finished_step, replay_step
from pawl._agents.steps import AgentSteps, Record, call_step, emit_delta
from pawl._inline import with_ref_tag
from pawl._payload import to_json
from pawl._replay.future import enter

Mode = Literal["live", "checked", "off"]
Deltas = list[tuple[str, str]]  # each with its chunk type and its text

_TEXT_TAG = "text.model"  # Older clients show only the chunks whose reference name ends with ".model".


def check_mode(mode: Mode | None) -> Mode | None:
    if mode is not None and mode not in get_args(Mode):
        raise ValueError(f"publish is {mode!r}; the allowed values are {', '.join(get_args(Mode))}")
    return mode


def refuse_undeclared_stream(agent: str, owner: str) -> NoReturn:
    """Stalls a forward-only function that streams a run without the option. owner is the class that has the option."""
    branch = enter("an agent")
    branch.machine.abort(
        branch,
        f'the agent {agent} streams a run, so {owner} needs the option publish; use "checked" to send clients the '
        'final output, "live" to send them the raw text of the model, or "off" to send nothing',
    )


async def publish(steps: AgentSteps, ref: str, deltas: Deltas) -> None:
    """Emits text in place of the model call ref, which has withheld its own."""

    async def closure() -> Record:
        for kind, delta in deltas:
            await emit_delta(kind, delta)
        return {}

    await call_step(with_ref_tag(steps.io, _TEXT_TAG), closure, _input(ref))


async def skip_publication(ref: str) -> None:
    """Uses the record of text that was published before a deployment set the option."""
    if has_finished_step(_input(ref)):
        await replay_step(_input(ref))


def text_of(output: Any) -> str:
    """Returns the text that clients get for an output. It is empty if the output has no JSON form."""
    try:
        return output if isinstance(output, str) else "" if output is None else to_json(output)
    except Exception:  # A serializer may raise anything.
        return ""


def _input(ref: str) -> Record:
    return {"operation": "publish", "call": ref}
