"""Named applications, and the compensations of remote steps."""

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

import pytest
from support import DEADLINE, Cluster, eventually

import pawl
from pawl.api.v1.build_pb2 import ListBuildsRequest
from pawl.api.v1.schedule_pb2 import RunScheduleRequest
from pawl.testing import Sandbox

Log = pytest.LogCaptureFixture
NIGHTLY = [pawl.Cron("nightly", "0 2 1 1 *")]


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    """These tests skip time and leave schedules, so they do not use the cluster of the session."""
    with Cluster(nodes=1) as running:
        yield running


def workers_of(client: pawl.Client, name: str) -> list[str]:
    applications = client.call(ListBuildsRequest()).applications
    return [worker for application in applications if application.name == name for worker in application.workers]


def schedules(client: pawl.Client, prefix: str) -> list[str]:
    return [schedule.name for schedule in client.schedules() if schedule.name.startswith(prefix)]


def skip_problem(cluster: Cluster) -> str:
    """Skips the delay of a retry, and returns the cluster's response if some work remains."""
    try:
        cluster.control("/skip?by=2m&timeout=200ms")
    except AssertionError as error:
        return str(error)
    return ""


def wait_until_open(execution: pawl.Execution[Any], ref: str) -> None:
    eventually(lambda: any(task.ref == ref for task in execution.tasks()))


def labelled(name: str, label: str) -> tuple[Any, Any]:
    step = pawl.step(name=f"{name}_label")(lambda: label)
    return pawl.durable(name=name)(lambda: step()), step


def test_a_retry_waits_for_its_own_application(
    cluster: Cluster, client: pawl.Client, monkeypatch: pytest.MonkeyPatch
) -> None:
    attempts: list[str] = []
    library, _ = labelled("named_library", "")

    def service(name: str) -> tuple[Any, Any]:
        @pawl.step(name="named_update", retries=pawl.Retries(delay=30))
        def update() -> str:
            attempts.append(name)
            if len(attempts) == 1:
                raise ConnectionError("the database is down")
            return name

        return pawl.durable(name=f"named_{name}")(lambda: update()), update

    orders, tickets = service("orders"), service("tickets")
    monkeypatch.setenv("PAWL_BUILD", "tickets")
    with pawl.Worker(*tickets, library, client=client):
        with pawl.Worker(*orders, library, client=client, build="orders"):
            eventually(lambda: workers_of(client, "orders") and workers_of(client, "tickets"))
            order = client.start(orders[0])
            eventually(lambda: attempts)
        eventually(lambda: "no worker takes the ready tasks of queue named_update" in skip_problem(cluster))
        assert client.start(tickets[0]).result(timeout=DEADLINE) == "tickets"
        assert (attempts, order.info().status) == (["orders", "tickets"], "RUNNING")
        with pawl.Worker(*orders, library, client=client, build="orders"):
            assert order.result(timeout=DEADLINE) == "orders"
    assert order.info().application == "orders"


def test_a_rolling_restart_names_a_running_program(client: pawl.Client) -> None:
    @pawl.entity
    @dataclass
    class NamedCounter:
        total: int = 0

        def add(self) -> int:
            self.total += 1
            return self.total

    @pawl.durable(triggers=NIGHTLY)
    def named_report() -> int:
        return pawl.ref(NamedCounter, "all").add()

    @pawl.durable
    def named_order() -> int:
        pawl.ref(NamedCounter, "all").add()
        pawl.wait_for("go")
        return pawl.ref(NamedCounter, "all").add()

    program = NamedCounter, named_report, named_order
    named = pawl.Worker(*program, client=client, build="rolling")
    with pawl.Worker(*program, client=client):
        order = client.start(named_order)
        wait_until_open(order, "go")
        named.start()
        eventually(lambda: workers_of(client, "rolling"))
    try:
        order.signal("go", 1)
        assert (order.result(timeout=DEADLINE), order.info().application) == (2, "rolling")
        assert schedules(client, "named_report") == ["named_report.nightly"]
        run = client.call(RunScheduleRequest(name="named_report.nightly"))
        assert client.execution(run.execution_id, named_report).result(timeout=DEADLINE) == 3
    finally:
        named.stop()


def test_only_prune_removes_the_trigger_of_a_renamed_function(client: pawl.Client, caplog: Log) -> None:
    old, new = (pawl.durable(name=name, triggers=NIGHTLY)(lambda: None) for name in ("pruned_old", "pruned_new"))
    pawl.register(old, client=client, build="pruned")
    pawl.register(new, client=client, build="pruned")
    assert "pruned_old.nightly" in schedules(client, "pruned_")
    pawl.register(new, client=client, build="pruned", prune=True)
    assert schedules(client, "pruned_") == ["pruned_new.nightly"]
    assert "application pruned: removed trigger pruned_old.nightly" in caplog.messages

    for build, problem in ("", "needs the name of the application"), ("pruned/1", "pinned build 'pruned/1'"):
        with pytest.raises(ValueError, match=problem):
            pawl.register(new, client=client, build=build, prune=True)
    with pytest.raises(TypeError, match="prune is 'false'"):
        pawl.register(new, client=client, build="pruned", prune="false")


def test_the_variable_pins_only_the_application_of_the_option(
    client: pawl.Client, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PAWL_BUILD", "pinned/4f2a")
    pawl.register(*labelled("named_pinned", ""), client=client, build="pinned")
    pawl.register(*labelled("named_pin", ""), client=client, build="pin")
    response = client.call(ListBuildsRequest())
    assert [build.name for build in response.builds if build.name.startswith("pin")] == ["pinned/4f2a"]
    assert [item.name for item in response.applications if item.name.startswith("pin")] == ["pin"]


def test_a_name_can_have_a_domain(client: pawl.Client) -> None:
    function, step = labelled("named_domain", "laptop")
    with pawl.Worker(function, step, client=client, build="laptops", domain="laptop"):
        assert client.start(function.options(domains={"*": "laptop"})).result(timeout=DEADLINE) == "laptop"
        assert [list(a.names) for a in client.call(ListBuildsRequest()).applications if a.name == "laptops"] == [[]]


def test_a_remote_call_runs_only_its_own_compensation(client: pawl.Client, caplog: Log) -> None:
    refunds: list[int] = []

    @pawl.step
    def named_refund(cents: int) -> None:
        refunds.append(cents)

    @pawl.step(compensation=named_refund)
    def named_charge(cents: int) -> None: ...

    def checkout(compensation: Any) -> Any:
        charge = pawl.remote_step("named_charge", compensation=compensation)

        @pawl.durable
        def named_checkout(cents: int) -> None:
            charge(cents=cents)
            pawl.wait_for("shipped")

        return named_checkout

    def start(function: Any, cents: int) -> pawl.Execution[Any]:
        wait_until_open(execution := client.start(function, cents), "shipped")
        return execution

    def cancel(execution: pawl.Execution[Any]) -> list[tuple[str, str]]:
        execution.cancel()
        with pytest.raises(pawl.ExecutionFailed):
            execution.result(timeout=DEADLINE)
        return [(call.step, call.compensation) for call in execution.info().missing_compensations]

    with pawl.Worker(named_charge, named_refund, client=client, build="payments"):
        eventually(lambda: workers_of(client, "payments"))
        with pawl.Worker(old := checkout(None), client=client, build="checkout"):
            lost, still_open = start(old, 1), start(old, 2)
            assert (cancel(lost), refunds) == ([("named_charge", "named_refund")], [])
        assert len([message for message in caplog.messages if "named_refund" in message]) == 1

        new = checkout(pawl.remote_step("named_refund"))
        assert pawl.check(new, query=f"workflowId = '{still_open.id}'", client=client) == []
        pawl.replay(still_open.record(), new)
        with pawl.Worker(new, client=client, build="checkout"):
            assert (cancel(still_open), cancel(start(new, 3)), refunds) == ([], [], [2, 3])


def test_a_worker_reports_a_step_that_is_also_remote(client: pawl.Client, caplog: Log) -> None:
    _, step = labelled("named_twice", "own")
    remote = pawl.remote_step(step.name)
    function = pawl.durable(name="named_twice_caller")(lambda: remote())
    with pawl.Worker(function, step, client=client):
        assert client.start(function).result(timeout=DEADLINE) == "own"
    assert caplog.text.count("both serves and declares as remote: named_twice_label;") == 1


def test_a_sandbox_runs_the_own_compensation_of_a_remote_step() -> None:
    released: list[int] = []

    @pawl.step
    def named_release(seats: int) -> None:
        released.append(seats)

    reserve = pawl.remote_step("named_reserve", compensation=named_release)

    @pawl.durable
    def named_booking(field: str) -> None:
        reserve(**{field: 2})
        raise pawl.Terminal("sold out")

    with pytest.raises(ValueError, match="read_only"):
        pawl.remote_step("named_reserve", compensation=named_release, read_only=True)
    with Sandbox(named_booking, named_release) as sandbox:
        mock = sandbox.mock(reserve)
        with pytest.raises(pawl.ExecutionFailed, match="sold out"):
            sandbox.run(named_booking, "seats")
        with pytest.raises(pawl.testing.SandboxError, match="does not fit its compensation named_release"):
            sandbox.run(named_booking, "chairs")
        assert (released, len(mock.calls)) == ([2], 1)


def test_a_sandbox_shares_its_declarations_with_a_named_worker() -> None:
    first, second = labelled("named_first", "a"), labelled("named_second", "b")
    with Sandbox(*first, *second) as sandbox:
        assert sandbox.run(first[0]) == "a"
        with pawl.Worker(*first, build="shop"):
            execution = sandbox.start(first[0])
            assert (execution.result(), execution.info().application, sandbox.run(second[0])) == ("a", "shop", "b")
        assert sandbox.run(first[0]) == "a"
