"""Pinned builds, from the worker's option to a drained build."""

from typing import Any

import pytest
from support import DEADLINE, eventually

import pawl
from pawl.api.v1.build_pb2 import GetBuildRequest, ListBuildsRequest, PromoteBuildRequest
from pawl.testing import Sandbox


def program(label: str, retries: int = 1) -> tuple[Any, Any]:
    @pawl.step(name="build_label", retries=retries)
    def read_label() -> str:
        return label

    @pawl.function(name="build_order")
    def order() -> list[str]:
        pawl.wait_for("go")
        return [label, read_label(), read_label.options(domain="host-1")()]

    return order, read_label


def finish(execution: pawl.Execution[Any]) -> Any:
    execution.signal("go", 1)
    return execution.result(timeout=DEADLINE)


def test_execution_stays_on_its_build(
    client: pawl.Client, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setenv("PAWL_BUILD", "shop/a")
    order, step = program("b")
    with (
        pawl.Worker(*program("a"), client=client, step_domain="host-1"),
        pawl.Worker(order, client=client, build="shop/b"),
        pawl.Worker(step, client=client, build="shop/b", step_domain="host-1"),
    ):
        eventually(lambda: sum(len(b.workers) for b in client.call(ListBuildsRequest(application="shop")).builds) == 3)
        assert "pawl build promote shop/a" in caplog.text
        client.call(PromoteBuildRequest(name="shop/a"))
        old = client.start(order)
        assert finish(client.start(order.options(build="shop/b"))) == ["b"] * 3
        client.call(PromoteBuildRequest(name="shop/b"))
        assert finish(client.start(order)) == ["b"] * 3
        assert (finish(old), old.info().build) == (["a"] * 3, "shop/a")
        assert client.call(GetBuildRequest(name="shop/a")).build.drained

    with pytest.raises(pawl.Conflict, match=r"shop/a.*build_label"):
        pawl.Worker(*program("a", retries=2), client=client).run()
    with pytest.raises(ValueError, match="both the build 'shop/a' and the domain 'laptop'"):
        pawl.Worker(order, client=client, domain="laptop").start()


def test_sandbox_ignores_the_variable(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PAWL_BUILD", "shop/a")
    _, step = program("a")
    with Sandbox(step) as sandbox, pawl.Worker(step):
        assert sandbox.client.run(step) == "a"
        assert not sandbox.client.call(ListBuildsRequest()).builds
