"""The decorator for forward-only functions."""

from collections.abc import Callable, Coroutine, Iterable, Sequence
from typing import Any, ParamSpec, TypeVar, overload

from pawl._duration import Duration
from pawl._targets import Function, MessageOrder, _FunctionDecorator, function
from pawl._triggers import Cron, Event

P = ParamSpec("P")
T = TypeVar("T")


@overload
def durable(body: Callable[P, Coroutine[Any, Any, T]], /) -> Function[P, Coroutine[Any, Any, T], T]: ...
@overload
def durable(body: Callable[P, T], /) -> Function[P, T, T]: ...
@overload
def durable(
    *,
    name: str | None = None,
    version: int = 1,
    dropped: str | Iterable[str] = (),
    triggers: Sequence[Cron | Event] = (),
    tool: bool | str = False,
    message_order: MessageOrder | None = None,
    time_limit: Duration | None = None,
    masked_fields: str | Iterable[str] = (),
    description: str = "",
) -> _FunctionDecorator: ...
def durable(body: Callable[..., Any] | None = None, /, **options: Any) -> Any:
    """Declares a forward-only function: an error waits for a fix, and only a decision ends or undoes work.

    A failing step is retried for 23 hours or up to its own limit, and then waits for an operator. The code receives
    only `Terminal` errors, unless the call sets `on_error="raise"` in `Target.options`.

    The body may run again from its first line at any time, and finished calls then return their recorded results.
    It stalls if it uses the network, draws a random value or reads the system clock. Use steps, `random` and `now`.

    Args:
        body: A def or async def function. Its annotations define the input's schema and the type of the result.
        name: The name in the cluster. The default is the Python name.
        version: At least 1. Each version has its own queue, so keep the old code until its executions have ended.
        dropped: The names of calls that the function no longer makes.
        triggers: Up to 20 `Cron` and `Event` triggers, as in `function`.
        tool: True or a description offers the function as an MCP tool, as in `function`.
        message_order: The winner of a wait on several messages that have already arrived, as in `function`.
        time_limit: An execution that is still open after this time stops and compensates. By default, there is none.
        masked_fields: The names of the fields whose values are hidden from everyone except workers.
        description: The text that the console shows for the function.

    Raises:
        TypeError, ValueError: The body or an option is invalid.
    """
    if (rules := options.setdefault("rules", "0.6")) != "0.6":
        raise ValueError(f'rules is {rules!r}, but @pawl.durable always has the rules "0.6"; remove the option')
    decorate = function(**options)
    return decorate if body is None else decorate(body)
