"""The warning about a decorator above the declaration of a function."""

import functools
from collections.abc import Callable
from typing import Any

import pytest

import pawl
from pawl import _targets
from pawl._worker.registration import collect


def with_wraps(body: Callable[..., Any]) -> Callable[..., Any]:
    @functools.wraps(body)
    def wrapper() -> Any:
        return body()

    return wrapper


def without_wraps(body: Callable[..., Any]) -> Callable[..., Any]:
    return lambda: body()


def unchanged(body: Callable[..., Any]) -> Callable[..., Any]:
    return body


@pytest.fixture
def serve(monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture) -> Callable[[str], list[str]]:
    """Returns a function that imports a module, prepares its declarations for two workers, and returns the log."""
    monkeypatch.setattr(_targets, "_declared", {})

    def run(source: str) -> list[str]:
        exec(compile(source, "orders.py", "exec"), {**globals(), "__name__": "orders"})
        for _ in range(2):
            collect(pawl.declared())
        return caplog.messages

    return run


@pytest.mark.parametrize("declaration", ["@pawl.durable", "@pawl.function"])
@pytest.mark.parametrize(
    "outer", ["@with_wraps", "@without_wraps", "@functools.cache", "@without_wraps\n@with_wraps\n@without_wraps"]
)
def test_a_decorator_above_the_declaration_is_reported_once(
    serve: Callable[[str], list[str]], outer: str, declaration: str
) -> None:
    (message,) = serve(f"{outer}\n{declaration}\ndef order() -> None: ...")
    assert message.startswith("orders.order (") and "orders.py:1" in message
    assert f"skips the decorators above {declaration}; move them below it" in message


@pytest.mark.parametrize(
    "source",
    [
        "@pawl.durable\ndef order() -> None: ...",
        "@pawl.durable\n@with_wraps\ndef order() -> None: ...",
        "@unchanged\n@pawl.durable\ndef order() -> None: ...",
        "def order() -> None: ...\ndurable_order = pawl.durable(order)",
        "@pawl.durable\ndef order() -> None: ...\n@pawl.durable(version=2)\ndef order() -> None: ...",
        "@pawl.durable\ndef order() -> None: ...\ntimed_order = with_wraps(order)",
    ],
)
def test_other_declarations_are_not_reported(serve: Callable[[str], list[str]], source: str) -> None:
    assert serve(source) == []
    assert pawl.declared()
