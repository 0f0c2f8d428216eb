"""The operations that wait, with the types that `async def` code needs. All other operations are in `pawl`."""

from collections.abc import Awaitable, Callable, Coroutine, Iterable
from datetime import datetime
from typing import TYPE_CHECKING, Any, TypeVar, overload

from pawl import _calls, _parallel
from pawl._duration import Duration
from pawl._replay.future import Future
from pawl._worker.attempt import emit_async as emit
from pawl._worker.attempt import flush_async as flush

__all__ = ["each", "emit", "flush", "race", "select", "sleep", "sleep_until", "wait_for"]

_T = TypeVar("_T")
_Item = TypeVar("_Item")
_F = TypeVar("_F", bound=Future[Any])

if TYPE_CHECKING:

    async def sleep(duration: Duration) -> None: ...
    async def sleep_until(when: datetime) -> None: ...
    async def select(*futures: _F) -> _F: ...
    async def race(*alternatives: Awaitable[_T] | Callable[[], Awaitable[_T]]) -> _T: ...

    @overload
    async def wait_for(
        name: str, type: type[_T], *, timeout: Duration | None = None, deadline: datetime | None = None
    ) -> _T: ...
    @overload
    async def wait_for(
        name: str, type: Any = ..., *, timeout: Duration | None = None, deadline: datetime | None = None
    ) -> Any: ...
    async def wait_for(name: str, type: Any = ..., **limit: Any) -> Any: ...

    @overload
    async def each(
        work: Callable[[_Item], Coroutine[Any, Any, _T]], items: Iterable[_Item], *, limit: int = 0
    ) -> list[_T]: ...
    @overload
    async def each(work: Callable[[_Item], _T], items: Iterable[_Item], *, limit: int = 0) -> list[_T]: ...
    async def each(work: Any, items: Any, *, limit: int = 0) -> Any: ...

else:
    # In an async def function, these return awaitables.
    sleep, sleep_until, wait_for = _calls.sleep, _calls.sleep_until, _calls.wait_for
    each, race, select = _parallel.each, _parallel.race, _parallel.select
