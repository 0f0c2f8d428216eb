import json
from dataclasses import dataclass
from datetime import date
from types import SimpleNamespace

import pytest
from pydantic import BaseModel

import pawl
from pawl._agents.context import ContextSnapshot


@dataclass(frozen=True)
class Frozen:
    days: list[date]


class Profile(BaseModel):
    born: date | None = None


DAY = date(2030, 1, 2)


def run_in_parallel(context, *tools):
    before, results = repr(context), []
    for tool in tools:
        snapshot = ContextSnapshot(context, "tool")
        tool(own := snapshot.for_attempt())
        results.append((snapshot, json.dumps(snapshot.changes(own))))
    assert repr(context) == before
    for snapshot, changes in results:
        snapshot.apply(json.loads(changes))
    return context


@pytest.mark.parametrize(
    ("context", "tools", "expected"),
    [
        (Frozen([]), [lambda c: c.days.append(DAY)] * 2, Frozen([DAY, DAY])),
        (Profile(), [lambda c: setattr(c, "born", DAY)], Profile(born=DAY)),
        ([1], [lambda c: c.append(2), lambda c: c.append(3)], [1, 2, 3]),
        ({"old": 1}, [lambda c: c.pop("old"), lambda c: c.update(new=2)], {"new": 2}),
        ({"a": {"x": 1}}, [lambda c: c["a"].update(y=2), lambda c: c["a"].pop("x")], {"a": {"y": 2}}),
        ({"seen": {1}}, [lambda c: c["seen"].add(2), lambda c: c["seen"].add(3)], {"seen": {1, 2, 3}}),
        ({"last": None}, [lambda c: c.update(last="a"), lambda c: c.update(last="b")], {"last": "b"}),
        (SimpleNamespace(), [lambda c: setattr(c, "n", 1)], SimpleNamespace(n=1)),
    ],
)
def test_changes_survive_json_and_merge(context, tools, expected):
    assert run_in_parallel(context, *tools) == expected


@pytest.mark.parametrize("value", [DAY, object()])
def test_a_value_that_a_replay_cannot_restore_is_refused(value):
    with pytest.raises(pawl.Terminal, match="context field when"):
        run_in_parallel({}, lambda c: c.update(when=value))
