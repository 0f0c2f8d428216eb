"""Replays open executions against new code."""

import contextlib
import re
import threading
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass

from pawl._client.client import Client, default_client
from pawl._context import freeze_context
from pawl._errors import ClusterError, NotFound, PermissionDenied
from pawl._field_history import input_problem
from pawl._payload import MASKED_VALUE, message_of, to_json
from pawl._replay.concurrent_waits import follows_code_order
from pawl._replay.entity_state import ENTITY_RECORD, split_key
from pawl._replay.foreign_threads import watch_threads
from pawl._replay.guards import guard_strict_functions
from pawl._replay.invocation import BLOCK_SECONDS, BLOCKED, Code, Invocation, silence_replays
from pawl._replay.machine import Machine
from pawl._replay.matcher import Declares
from pawl._replay.records import CHILD, FINISHED_RUN, RULES_0_3, RULES_0_6
from pawl._replay.rules import under_rules
from pawl._replay.sampler import TEST_EVENTS, Samplers
from pawl._targets import declares
from pawl._threads import log
from pawl._transport.namespace import with_namespace_flag
from pawl._trigger_metadata import select_input
from pawl._worker.check_entities import check_states, opts_in, registered_entities
from pawl._worker.job import StepCode
from pawl._worker.registration import Declaration, collect, expand
from pawl._worker.stored_arguments import stored_argument_problem
from pawl.api.v1.execution_pb2 import GetExecutionRequest
from pawl.api.v1.function_pb2 import FunctionRules, ListCallsRequest, ListRemovedFunctionsRequest

_REJECTED_TOOL_CALL = re.compile(r"the agent now rejects the tool call ([^#,]+)")
_STAYS_CLASSIC = "the code is forward-only, but the execution keeps its classic rules, so a failing step still ends it"
_STAYS_FORWARD = "the code is classic, but the execution stays forward-only, so a failing step waits instead of raising"
_MAY_HAVE_MOVED = "the function is not declared, so its open executions continue only if another program serves them"
_UNDECLARED_METHOD = "the method is not declared, so this call would block its key; keep the method, or cancel the call"


@dataclass(frozen=True)
class Finding:
    """An open execution that the checked code would not continue unchanged, or a problem of stored entity states."""

    execution_id: str
    """Empty for stored states. The reason then names a key."""
    function: str
    """For stored states, the entity type."""
    stalls: bool
    """If false, a call has changed arguments, or the execution would make a new call or fail at a past point.

    It is also false if a masked tool argument prevents the check, if a stored field seems to be renamed, or if the
    execution is classic and the code is forward-only, or the reverse.
    """
    reason: str

    def __str__(self) -> str:
        subject = f"{self.function} {self.execution_id}".rstrip()
        return f"{subject} {'stalls' if self.stalls else 'changes'}: {self.reason}"


def check(*declarations: Declaration | type, query: str = "", client: Client | None = None) -> list[Finding]:
    """Replays the open executions that match a query against the given steps and functions, or all declared ones.

    It runs no step and changes nothing, so CI can call it before a deployment. It also logs a warning for each
    function that needs the option `rules`, `strict` or `message_order`, and for each replayed line that reads the
    system clock. A removed call is a finding if the replay stalls, and a warning if only a later call would stall.

    Without declarations, it also reports the open executions of deleted forward-only functions. It only logs a
    warning unless the function belongs to a named application, because another program may take it over.

    For each entity type, it reads up to 10,000 stored states, and the open calls of methods that are not declared.
    A problem that a working deployment can have is a warning, unless the entity is strict or has a state version.

    Args:
        *declarations: The steps, functions and entity classes. The default is all that are declared.
        query: A search query that narrows the executions. By default, all open ones are checked.
        client: The client to use. The default comes from the environment.

    Raises:
        ValueError: No function is declared.
        ClusterError: A request has failed.
    """
    steps, functions = collect(expand(declarations))
    if not functions:
        raise ValueError("no function is declared; import the modules that declare them first")
    silence_replays()
    watch_threads()
    guard_strict_functions(functions.values())
    functions = Samplers(TEST_EVENTS, replays=True).attach(functions)
    client, findings = client or default_client(), []
    names = {code.name for code in functions.values()}
    removed = set() if declarations else _removed_functions(client, names, steps, query)
    known_names = declares(steps, functions.values())
    for name in sorted(names | removed):
        warnings: dict[str, str] = {}  # the first of each subject
        for found in client.search(_open_executions(name, query)):
            stalls, reason = True, f"version {found.version} of the function is not declared"
            if code := functions.get(f"{name}.v{found.version}"):
                reason = ""
                with contextlib.suppress(NotFound):  # The execution may have been deleted since the search.
                    stalls, reason = _replay(client, code, found.id, known_names, steps, warnings)
            if reason:
                reason = with_namespace_flag(reason, client._link.settings.namespace)
                findings.append(Finding(found.id, name, stalls, reason))
            if code and code.forward_only != found.forward_only:
                findings.append(Finding(found.id, name, False, _STAYS_CLASSIC if code.forward_only else _STAYS_FORWARD))
        for warning in warnings.values():
            log.warning("%s", warning)
    return [*findings, *_check_entities(client, list(functions.values()), removed, query)]


def _removed_functions(client: Client, functions: Iterable[str], steps: Iterable[str], query: str) -> set[str]:
    """Returns the forward-only functions that only the deployed version of the program serves.

    It logs a warning for each removed function that has open executions, but that another program may serve.
    """
    try:
        removed = client.call(ListRemovedFunctionsRequest(functions=functions, steps=steps))
    except ClusterError as error:
        if error.code not in ("unimplemented", "malformed") and not isinstance(error, PermissionDenied):
            raise
        log.warning("check cannot look for deleted functions: %s", error)
        return set()
    for name in removed.uncertain:
        if found := next(iter(client.search(_open_executions(name, query))), None):
            log.warning("%s %s: %s", name, found.id, _MAY_HAVE_MOVED)
    return set(removed.functions)


def _open_executions(name: str, query: str) -> str:
    conditions = f"workflowType = {to_json(name)} AND status IN (RUNNING, PAUSED)"
    return f"{conditions} AND ({query})" if query else conditions


def _check_entities(client: Client, functions: list[Code], removed: set[str], query: str) -> Iterator[Finding]:
    checked = {code.name for code in functions} | removed
    for entity, code in registered_entities(client, functions):
        for reason in check_states(client, entity, code):
            yield Finding("", entity.name, True, reason)
        for name in sorted({f"{entity.name}.{method}" for method in entity.methods} - checked):
            for found in client.search(_open_executions(name, query)):
                finding = Finding(found.id, name, True, _UNDECLARED_METHOD)
                if not opts_in(code):  # Another program may serve the method.
                    log.warning("%s", finding)
                    break
                yield finding


def _replay(
    client: Client, code: Code, id: str, known_names: Declares, steps: Mapping[str, StepCode], warnings: dict[str, str]
) -> tuple[bool, str]:
    execution = client.call(GetExecutionRequest(execution_id=id)).execution
    request = ListCallsRequest(execution_id=id, inputs=True)
    page = client.call(request).journal
    records, known = list(page.calls), page.entries
    while page.next:
        setattr(request, "from", page.next)
        page = client.call(request).journal
        records.extend(page.calls)

    # A method that waits for its entity has no state yet, so only its input can be checked.
    if code.entity is not None and not any(record.ref == ENTITY_RECORD for record in records):
        arguments, _ = split_key(execution.input)
        forward_only = (page.rules or code.selected_rules) == RULES_0_6
        if code.strict and (problem := input_problem(code.signature, arguments, page.field_origins, forward_only)):
            return True, problem
        return False, _input_problem(code, execution.input, page.rules or code.selected_rules)
    invocation = Invocation(under_rules(code, page.rules), id, execution.input, records, known, known_names)
    invocation.context, invocation.field_origins = freeze_context(execution.context), page.field_origins
    machine, idle, turns = invocation.machine, threading.Event(), -1
    invocation.quiet, machine.on_idle = True, idle.set
    machine.rules = page.rules or machine.rules
    machine.arrivals.concurrent.enabled = follows_code_order(page, records)
    if machine.run():
        while not idle.wait(BLOCK_SECONDS):
            if turns == (turns := machine.turns):
                machine.stall(BLOCKED)
                return True, BLOCKED
    fault, reason, ending = machine.fault, machine.matcher.finding, machine.ending
    if machine.forward_only and not fault:
        fault = stored_argument_problem(records, steps)
        # The replay stops at the current wait, so it cannot see whether a new call follows.
        if not fault and not reason and ending is None and (skipped := machine.matcher.skipped_effect()):
            warnings.setdefault(skipped, f"{code.name} {id}: {skipped}")
    if not reason and ending is not None and ending.kind == "fail" and (machine.matcher.past() or not records):
        reason = f"the function fails: {ending.reason}"
    if warning := code.rules_warning(machine.rules_matter or _background_child(machine)):
        warnings.setdefault("rules", warning)
    if warning := code.order_warning(machine.arrivals):
        warnings.setdefault("message_order", warning)
    machine.unload()
    masked = [text for text in (execution.input, *(record.output for record in records)) if MASKED_VALUE in text]
    if (rejected := _REJECTED_TOOL_CALL.match(fault)) and any(to_json(rejected[1]) in text for text in masked):
        return False, (
            f"the execution cannot be checked, because the agent rejects the tool call {rejected[1]} from a model "
            "response with masked values; it stalls only if the agent also rejects the real arguments"
        )
    if fault.startswith(FINISHED_RUN) and any(r.name.endswith(".model") and MASKED_VALUE in r.output for r in records):
        return False, f"the execution cannot be checked, because a model response has masked values; with them, {fault}"
    if (reason := fault or reason) and masked:
        reason += " (check cannot read the masked values of this execution, which may cause this finding)"
    return bool(fault) and not machine.replay_again, reason


def _background_child(machine: Machine) -> str:
    """Describes an open child that the function does not wait for. The check cannot see whether it will."""
    children = [r for r in machine.journal.open.values() if r.kind == CHILD and r.future and not r.future.lost]
    if not children or any(child.future and child.future.waiters for child in children):
        return ""
    return f"may return while its child {children[0].ref} is open"


def _input_problem(method: Code, input: str, rules: FunctionRules) -> str:
    try:
        selected = select_input(method.signature, split_key(input)[0], prefer_whole=rules == RULES_0_3)
        method.signature.arguments(selected)
    except Exception as error:  # A validator may raise anything.
        return f"the function fails: BadRequest: input: {message_of(error)}"
    return ""
