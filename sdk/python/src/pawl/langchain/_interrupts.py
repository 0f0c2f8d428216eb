"""Replaces LangGraph's random interrupt ids with ids that are the same in every replay."""

import re
from collections.abc import Iterable
from dataclasses import replace
from typing import Any
from uuid import UUID, uuid5

from langgraph.types import Command, Interrupt

from pawl._calls import invocation_of
from pawl._replay.future import enter


def assign_stable_ids(interrupts: Iterable[Interrupt], run_id: UUID, task_path: Any) -> None:
    """Changes the ids in place. An interrupt keeps its id if a parent or a resumed run raises it again."""
    ids = _stable_ids()
    for item in interrupts:
        if item.id not in ids.values():
            item.id = ids.setdefault(item.id, uuid5(run_id, str(task_path)).hex)


def accept_stable_ids(input: Any) -> Any:
    """Converts a command that resumes interrupts by id. Stalls on an unknown id, which the framework would ignore."""
    resume = input.resume if isinstance(input, Command) else None
    if not isinstance(resume, dict) or not all(re.fullmatch("[0-9a-f]{32}", str(key)) for key in resume):
        return input
    if unknown := resume.keys() - _stable_ids().values():
        branch, advice = enter("an agent"), 'pass only ids from the "__interrupt__" of a result in this execution'
        branch.machine.abort(branch, f"Command(resume=...) has the unknown interrupt id {min(unknown)}; {advice}")
    return replace(input, resume=_Decisions(resume))


class _Decisions(dict[str, Any]):
    """The framework validates the keys against the stable ids, but looks up each decision by its own id."""

    def __contains__(self, key: Any) -> bool:
        return super().__contains__(_stable_ids().get(key, key))

    def __getitem__(self, key: str) -> Any:
        return super().__getitem__(_stable_ids().get(key, key))


def _stable_ids() -> dict[str, str]:
    """Returns the stable ids of the calling function, by the framework's ids."""
    ids: dict[str, str] = invocation_of("an agent")[1].adapters.setdefault(Interrupt, {})
    return ids
