"""Compares an agent on Pawl with the same agent in its plain framework.

A case has three members:

- `script(request)` returns the model's reply, and depends only on the request.
- `steps` lists the declarations that a worker needs.
- `run(durable, seen)` is a coroutine that returns the result and the user's objects as JSON. In the plain run, it
  appends the text that a client sees to `seen`. Tools append their effects to `harness.effects`.
"""

import asyncio
import json
import os
import re
from typing import Any

from harness import DEADLINE, effects, model, streamed_texts

import pawl
from pawl._threads import engine

_current = {}


def seeds(count):
    """Returns consecutive seeds. PAWL_SEED sets the first, and AGENT_SEEDS overrides their number."""
    first = int(os.environ.get("PAWL_SEED", "1"))
    return range(first, first + int(os.environ.get("AGENT_SEEDS", count)))


@pawl.step
async def differential_end(outcome: Any) -> None:
    """Forces a replay of the finished agent. The function is strict, so another outcome stalls it."""


async def _run_durably() -> Any:
    outcome = await _current["case"].run(True, [])
    await differential_end(outcome)
    return outcome


differential = pawl.function(name="differential", strict=True)(_run_durably)
forward_differential = pawl.durable(name="forward_differential")(_run_durably)


def compare(sandbox, client, case, function=differential):
    """Runs the case without Pawl, on a worker, and in the sandbox, which replays after every call."""
    _current["case"] = case
    expected = _observe(case, lambda: _run_plain(case))
    with pawl.Worker(function, differential_end, *case.steps, client=client):
        _assert_equal("on a worker", _observe(case, lambda: _finish(client.start(function))), expected)
    _assert_equal("with replays", _observe(case, lambda: _finish(sandbox.client.start(function))), expected)
    return expected


def _run_plain(case):
    seen = []
    loop = engine().step_loop().loop  # The model's connections belong to one event loop.
    result = asyncio.run_coroutine_threadsafe(case.run(False, seen), loop).result(DEADLINE)
    return json.loads(json.dumps(result)), "".join(seen)


def _finish(execution):
    return execution.result(timeout=DEADLINE), "".join(streamed_texts(execution))


def _observe(case, run):
    """Sorts the requests and the effects, because parallel tools have no order."""
    model.play(case.script)
    effects.clear()
    result, text = run()
    requests = sorted(map(_normalize, model.requests))
    return {"result": result, "effects": sorted(map(repr, effects)), "requests": requests, "text": text}


def _normalize(request):
    """Removes the random call ids, and the JSON formatting that Pawl normalizes."""
    text = re.sub(r"call_[0-9a-f]{12}", "call", json.dumps(request, sort_keys=True))
    return re.sub(r"([:,]) ", r"\1", text)


def _assert_equal(mode, actual, expected):
    for name in expected:
        assert actual[name] == expected[name], f"{name} {mode}: got {actual[name]}, want {expected[name]}"
