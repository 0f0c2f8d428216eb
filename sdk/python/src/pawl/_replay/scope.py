"""The position of code among the branches of a function, from which the server finds the calls affected by a retry."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    from pawl._replay.records import Record

_MAX_LEVELS = 16  # the server's limit; deeper branches share the enclosing scope

# The id and the item of each level. Unlike a path, it contains no journal entries, so a retry does not change it.
Address = tuple[tuple[int, int], ...]


class Level(NamedTuple):
    """The fields of the message BranchLevel."""

    id: int
    opened_after: int
    item: int = 0
    items: int = 0
    started_after: int = 0


def address_of(path: Iterable[Level]) -> Address:
    return tuple((level.id, level.item) for level in path)


def encloses(outer: Address, inner: Address) -> bool:
    return inner[: len(outer)] == outer


def in_different_items(a: Address, b: Address) -> bool:
    """Reports whether the addresses belong to two items of one batch."""
    return next((x[0] == y[0] and bool(x[1] and y[1]) for x, y in zip(a, b, strict=False) if x != y), False)


class Scope:
    """The main branch, a single branch, or one item of a batch."""

    __slots__ = (
        "address",
        "calls",
        "discarded",
        "ended",
        "failed",
        "fork",
        "handles",
        "joined",
        "last_call",
        "lost",
        "opened",
        "parent",
        "path",
        "seen",
        "shielded",
        "supervised",
    )

    def __init__(self, fork: Fork | None = None, level: Level | None = None) -> None:
        self.fork = fork
        self.parent: Scope | None = None
        self.path: tuple[Level, ...] = ()
        self.address: Address = ()
        self.opened = 0  # the number of its forks
        self.joined = False  # Its calls may depend on any earlier result.
        self.seen = 0  # the entry of the newest failure that it has received
        self.handles = 0  # the entry of the failure whose handler has opened it
        self.lost = False  # The code has stopped waiting for it, and has not read its outcome since.
        self.supervised = False  # An agent framework runs it, and still uses its outcome after it is lost.
        self.ended = self.failed = False
        # Only a forward-only execution uses the next four attributes.
        self.calls: list[tuple[tuple[str, int, int], Record, Address]] = []  # see Repeats.track
        self.last_call = ""  # the reference name of its newest step, task or child
        self.discarded = False  # Its outcome goes to a batch that has failed, or to a future that nobody awaits.
        self.shielded = False  # asyncio.shield has kept it running after a timeout or a cancellation.
        if fork is not None and level is not None:
            parent = self.parent = fork.parent
            self.path, self.address = (*parent.path, level), (*parent.address, (level.id, level.item))
            self.joined, self.seen, self.handles = fork.inherited

    def lineage(self) -> Iterator[Scope]:
        """Yields this scope and those that enclose it, innermost first."""
        scope: Scope | None = self
        while scope is not None:
            yield scope
            scope = scope.parent

    def depend_on(self, source: Scope) -> None:
        """Notes that this scope receives an outcome from source, and may pass it on to the enclosing scopes."""
        if source is not self:
            for scope in self.lineage():
                if encloses(scope.address, source.address):
                    return
                scope.joined = True


class Fork:
    """The point at which a scope opens a single branch or a batch."""

    __slots__ = ("address", "errors", "inherited", "level", "parent", "repaired", "scopes", "started")

    def __init__(self, parent: Scope, position: int, items: int, handles: int) -> None:
        parent.opened += 1
        self.parent = parent
        self.level = Level(parent.opened, position, items=items)
        self.address: Address = (*parent.address, (parent.opened, 0))
        self.inherited = parent.joined, parent.seen, handles
        self.started = 0  # the number of items
        self.scopes: list[Scope] = []  # in a forward-only execution, the items that have made calls
        self.errors: list[BaseException] | None = None  # set for a batch that raises only its first error
        self.repaired: bool = parent.fork is not None and parent.fork.repaired  # It or an outer batch was retried.

    def branch(self) -> Scope:
        return self._open(self.level)

    def next_item(self, position: int) -> Scope:
        self.started += 1
        return self._open(Level(self.level.id, self.level.opened_after, self.started, self.level.items, position))

    def _open(self, level: Level) -> Scope:
        return Scope(self, level) if len(self.parent.path) < _MAX_LEVELS else self.parent
