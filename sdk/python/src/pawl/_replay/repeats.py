"""Decides whether a call repeats an earlier call of the same run."""

from pawl._replay.corrections import correction_advice
from pawl._replay.records import CHILD, COMPLETED, KEYED, OPEN, Call, Promise, Record, Stall, work_of
from pawl._replay.scope import Address, Fork, Scope, encloses, in_different_items


class Repeats:
    def __init__(self) -> None:
        self._keys: dict[tuple[str, str], tuple[Record, int]] = {}  # the newest record and digest for each key
        # The calls whose outcome the code does not know. With a scope, that lasts only while the scope is lost.
        self._unknown: dict[tuple[str, int, int], list[tuple[Record, Address, Scope | None]]] = {}
        # The names and keys (or reference names) of the steps whose newest call has failed with an unknown outcome.
        self.unanswered: set[tuple[str, str]] = set()
        # The tool calls of agents, before and after the newest inline step whose outcome the code has not received.
        self._earlier_tools: dict[tuple[str, int, int], Record] = {}
        self._recent_tools: dict[tuple[str, int, int], Record] = {}

    def link_key(self, call: Call) -> Record | None:
        """Links a step to the previous call with its key. Returns that call if it forbids the step's arguments."""
        if (previous := self._keys.get((call.name, call.key))) is None:
            return None
        record, digest = previous
        if digest == call.digest:
            call.repeats = record.ref
            return None
        return None if record.not_happened else record

    def add_key(self, call: Call, record: Record) -> None:
        self._keys[call.name, call.key] = record, call.digest
        self.unanswered.discard((call.name, call.key))

    def add_unknown(self, promise: Promise, lost: Scope | None = None) -> None:
        """Notes that the code lacks the outcome of a call, or of the open calls of a branch."""
        call, record = promise.call, promise.record
        if call is not None and record is not None and (call.kind in KEYED or call.kind == CHILD):
            self._unknown.setdefault(_identity(call), []).append((record, call.address, lost))
            if call.closure is not None:
                self._earlier_tools |= self._recent_tools
                self._recent_tools.clear()
            if record.unknown_outcome and record.delivered and call.kind in KEYED:
                self.unanswered.add((call.name, call.key or record.ref))
        elif promise.branch is not None:
            for owned in promise.branch.owned:
                self.add_unknown(owned, lost)

    def add_tool_call(self, call: Call, record: Record) -> str:
        """Notes a tool call of an agent. Returns a warning if it repeats a completed call of an abandoned run."""
        self._recent_tools[_identity(call)] = record
        earlier = self._earlier_tools.pop(_identity(call), None)
        if earlier is None or earlier.outcome != COMPLETED or not call.queued:
            return ""
        return (
            f"after a timeout, an agent repeats the completed call {earlier.ref} with a new idempotency key; "
            "limit the model call with model_step instead of running the agent again; "
            "if the tool is safe to repeat, declare it with @pawl.raises(TimeoutError)"
        )

    def track(self, call: Call, record: Record) -> None:
        """Lists a call in its enclosing branches, because the code may never receive their outcomes."""
        for scope in call.scope.lineage() if call.scope else ():
            if (fork := scope.fork) is None:
                return
            if fork.errors is not None and not scope.last_call:
                fork.scopes.append(scope)
            scope.last_call = record.ref
            scope.calls.append((_identity(call), record, call.address))
            if scope.discarded or fork.errors:
                self.add_branch(scope, discarded=True)

    def add_branch(self, scope: Scope, discarded: bool) -> None:
        """Treats all tracked calls of a branch as unknown: permanently if it is discarded, or else while it is lost."""
        scope.discarded |= discarded
        for key, record, address in scope.calls:
            self._unknown.setdefault(key, []).append((record, address, scope))
        scope.calls.clear()

    def discard_batch(self, batch: Fork, failed: Scope) -> None:
        """Discards the other items of a batch that raises the error of one item."""
        while batch.scopes:
            if (scope := batch.scopes.pop()) is not failed:
                self.add_branch(scope, discarded=True)

    def unknown_equal(self, call: Call) -> Record | None:
        """Returns an earlier, equal call whose outcome is unknown, unless a key or an item distinguishes the two."""
        if not self._unknown or call.key or not (earlier := self._unknown.get(_identity(call))):
            return None
        for record, address, lost in reversed(earlier):
            unknown = lost is None or (lost.lost and not lost.supervised and not encloses(lost.address, call.address))
            if lost is not None and lost.discarded and not encloses(lost.address, call.address):
                unknown |= record.outcome in (OPEN, COMPLETED) or record.unknown_outcome
            if unknown and not in_different_items(address, call.address):
                return record
        return None


def _identity(call: Call) -> tuple[str, int, int]:
    return (*work_of(call), call.work_digest or call.digest)


def ambiguous_repeat(call: Call, earlier: Record, forward_only: bool) -> str:
    """Returns the reason why a strict function stalls."""
    remedy = f"call {call.name}.options(key=...) with the same key to retry it, or with another key for new work"
    if call.repeat_advice:
        remedy = call.repeat_advice
    elif call.work_digest:
        remedy = (
            "do not run the agent again after a timeout, because Pawl retries each step with its key; "
            "if the tool is safe to repeat, declare it with @pawl.raises(TimeoutError)"
        )
    elif call.kind in KEYED and forward_only:
        remedy += f"; if {call.name} only reads, declare it with read_only=True"
    elif forward_only:
        remedy = f"wait for the earlier child; for separate work, use {call.name}.options(key=...) only in the new call"
    elif call.kind not in KEYED:  # The recorded child has no key that a later call could join.
        remedy = (
            "to retry the child, remove the repeat, let the function fail, and run `pawl execution retry`; "
            f"for separate work, use {call.name}.options(key=...) only in the new call"
        )
    return f"the strict function repeats {earlier.ref}, whose outcome is unknown; {remedy}"


def changed_repeat(call: Call, earlier: Record) -> Stall:
    """Returns the stall for a step that has the key of an earlier call, but other arguments."""
    return Stall(
        f"the function calls {call.name} with the key of {earlier.ref}, but with other arguments; "
        "pass the same arguments, or use another key for different work",
        forward_advice=correction_advice(earlier),
    )


def guard_advice(record: Record, false_guard: str) -> str:
    """Returns the remedy for a new call that may replace an unused record of a forward-only execution.

    It omits the option dropped, which would do the work again. false_guard is the tag of a new guard that is false.
    """
    advice = f"keep the call of {record.name} for open executions with a pawl.since guard"
    if false_guard:
        advice += (
            f'; if this execution ran on a deployment that lacked the guard "{false_guard}", '
            "let the older executions finish, and then remove that guard"
        )
    return advice


def changed_retry(record: Record) -> str:
    """Returns the reason for a stall at a held call whose arguments have changed."""
    return (
        f"the function makes the retried call {record.ref} with other arguments; to send the new ones, terminate the "
        "execution and rerun it from that call; to send the recorded ones, guard the change with pawl.since; "
        "before you terminate a child, read `pawl execution why`"
    )


def refused_join(record: Record, forward_only: bool) -> str:
    """Returns the reason for a stall after the server has refused to join an execution."""
    remedy = (
        'use another key for this call only, or set on_conflict="fail_if_running" to start a new execution, '
        "or strict=False to join that one"
    )
    if forward_only:
        remedy = (
            "pass the same input, or set strict=False to accept that execution's outcome; another key for this call, "
            'or on_conflict="fail_if_running", does the work again'
        )
    return (
        f"the key of the strict call {record.ref} belongs to an execution with another input, "
        f"or to the caller itself; {remedy} ({record.reason})"
    )
