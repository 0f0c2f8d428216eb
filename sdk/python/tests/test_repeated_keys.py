"""Repeated idempotency keys on a real node."""

import pytest

import pawl

pytestmark = pytest.mark.usefixtures("shared_sandbox")


@pawl.function(strict=True)
def strict_echo(n: int) -> int:
    return n


@pawl.function
def lenient_echo(n: int) -> int:
    return n


def test_a_strict_function_refuses_another_input_before_it_has_run():
    keyed = strict_echo.options(key="delayed", on_conflict="return_existing", delay=3600)
    first = keyed.start(1)
    with pytest.raises(pawl.AlreadyExists, match="another input"):
        keyed.start(2)
    assert [call.kind for call in first.info().uncertain_calls] == ["REFUSED_REPEAT"]
    first.terminate()


def test_a_rejected_input_leaves_its_key_unused_and_an_ignored_one_is_logged(caplog):
    keyed = lenient_echo.options(key="corrected", on_conflict="return_existing")
    assert lenient_echo.run(0) == 0
    with pytest.raises(pawl.ExecutionFailed, match="input"):
        pawl.workflow("lenient_echo").options(key="corrected").run(n="one")
    assert (keyed.run(1), keyed.run(2)) == (1, 1)
    assert "the input was ignored" in caplog.text
