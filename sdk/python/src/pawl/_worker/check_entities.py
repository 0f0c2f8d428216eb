"""Checks the stored states of entities against new code."""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from itertools import islice

from pawl._client.client import Client
from pawl._errors import ClusterError, PayloadError, PermissionDenied
from pawl._payload import MASKED_VALUE, explain, to_json
from pawl._replay.entity_state import decode_state, describe_names, unknown_names
from pawl._replay.entity_version import NewerState
from pawl._replay.invocation import Code
from pawl._threads import log
from pawl.api.v1.entity_pb2 import Entity, EntityType, ListEntitiesRequest, ListEntityTypesRequest

_MAX_STATES = 10_000  # for each type, so that a check ends in seconds
_PAGE = 1000  # the server's limit
_MAX_PROBLEMS = 20  # for each type, because a message may contain an index that differs in every state


@dataclass(frozen=True)
class _Problem:
    kind: str  # "newer", "invalid", "renamed", "unknown" or "masked"
    text: str


def registered_entities(client: Client, functions: Iterable[Code]) -> list[tuple[EntityType, Code]]:
    """Returns the declared entity types that the cluster knows, each with a method of its highest version."""
    methods = sorted((code for code in functions if code.entity is not None), key=lambda code: code.version)
    declared = {code.name.rpartition(".")[0]: code for code in methods}
    try:
        types = client.call(ListEntityTypesRequest()).types if declared else []
    except ClusterError as error:
        if error.code not in ("permission_denied", "unimplemented", "not_found"):
            raise
        log.warning("check cannot read the entity types: %s", error)
        return []
    return [(item, declared[item.name]) for item in types if item.name in declared]


def opts_in(method: Code) -> bool:
    """Reports whether doubtful problems of an entity are findings. Otherwise the deployment may work despite them."""
    return method.strict or method.state_version.number > 1


def check_states(client: Client, entity: EntityType, method: Code) -> list[str]:
    """Returns the reasons why stored states would stall a call, and logs the other problems."""
    keys: dict[_Problem, list[str]] = {}
    count = invalid = 0
    try:
        for stored in islice(_states(client, entity.name), _MAX_STATES):
            count += 1
            if (problem := _problem(method, stored.state)) is None:
                continue
            invalid += problem.kind == "invalid"
            # The replay of a running call has already reported an invalid state.
            if problem.kind != "invalid" or not stored.HasField("running"):
                keys.setdefault(problem, []).append(stored.key)
    except PermissionDenied as error:
        log.warning("check cannot read the states of %s: %s", entity.name, error)
    if count == _MAX_STATES < entity.count:
        log.warning("check has read only the first %d of the %d states of %s", count, entity.count, entity.name)
    failing = {"newer", "invalid", "renamed"} if opts_in(method) else {"newer"}
    if invalid == count:
        failing.add("invalid")
    findings = []
    for problem in sorted(keys, key=lambda problem: problem.kind not in failing)[:_MAX_PROBLEMS]:
        first, *others = keys[problem]
        reason = f"the state of key {to_json(first)}{f' and {len(others)} more' if others else ''}: {problem.text}"
        if problem.kind in failing:
            findings.append(reason)
        else:
            log.warning("entity %s: %s", entity.name, reason)
    return findings


def _states(client: Client, entity: str) -> Iterator[Entity]:
    request = ListEntitiesRequest(type=entity, limit=_PAGE)
    while True:
        page = client.call(request)
        yield from page.entities
        if not page.next:
            return
        request.cursor = page.next


def _problem(method: Code, stored: str) -> _Problem | None:
    assert method.entity is not None
    try:
        text, _ = method.state_version.upgrade(stored)
        unknown, missing = unknown_names(decode_state(method.entity, text), text)
    except NewerState as error:
        return _Problem("newer", str(error))
    except Exception as error:  # A validator may raise anything.
        reason = str(error) if isinstance(error, PayloadError) else explain(error)
        if MASKED_VALUE in stored:
            return _Problem("masked", f"check cannot read its masked values, which may cause this error: {reason}")
        return _Problem("invalid", reason)
    if not unknown:
        return None
    return _Problem("renamed" if missing else "unknown", describe_names(unknown, missing))
