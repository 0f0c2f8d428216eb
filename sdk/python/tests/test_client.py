import asyncio
import inspect
import json
import socket
from dataclasses import dataclass

import pytest
from proxies import downgrading_proxy, http1_proxy
from support import DEADLINE, Cluster, Relay, eventually, request

import pawl
from pawl.api.v1 import definition_pb2
from pawl.api.v1.setting_pb2 import ListVariablesRequest, PutVariableRequest


@dataclass
class Parcel:
    id: str


@pawl.Step
def speak(words: list[str]) -> str:
    for word in words:
        pawl.emit(word)
    return " ".join(words)


@pawl.Function
def deliver(name: str) -> Parcel:
    speak(["hello", name])
    pawl.set_state(stage="waiting")
    parcel = pawl.wait_for("parcel", Parcel)
    if parcel.id == "lost":
        raise pawl.Terminal("no parcel", type="Lost", data={"name": name})
    return parcel


def waits(name: str, version: int, *refs: str) -> dict:
    tasks = [{"name": ref, "taskReferenceName": ref, "type": "WAIT"} for ref in refs]
    return {"name": name, "version": version, "schemaVersion": 2, "tasks": tasks}


@pytest.fixture
def worker(client):
    with pawl.Worker(speak, deliver, client=client):
        yield


def test_sync_client_follows_a_function(client, worker):
    run = client.start(deliver.options(correlation="sync"), "Ada")
    changes = run.watch()
    assert next(changes).status == "RUNNING"
    assert run.wait_for("speak").output == {"result": "hello Ada"}
    eventually(lambda: run.state() == {"stage": "waiting"})
    with pytest.raises(TimeoutError):
        run.result(timeout=0.05)
    run.signal("parcel", Parcel("P7"))
    assert run.result() == client.execution(run.id, deliver).result() == Parcel("P7")
    assert "COMPLETED" in [change.status for change in changes]
    assert [(chunk.cursor, chunk.data) for chunk in run.stream(after=1)] == [(2, "Ada")]
    assert [found.id for found in client.search("correlationId = sync")] == [run.id]


def test_async_client_follows_a_function(cluster, worker):
    async def main():
        async with pawl.AsyncClient(cluster.address) as client:
            run = await client.start(deliver, name="Bob")
            await run.signal("parcel", {"id": "lost"})
            assert [chunk.data async for chunk in run.stream()] == ["hello", "Bob"]
            with pytest.raises(pawl.ExecutionFailed) as caught:
                await run.result()
            assert (caught.value.status, caught.value.type, caught.value.data) == ("FAILED", "Lost", {"name": "Bob"})
            jobs = [client.run(speak, [str(number)]) for number in range(150)]
            assert await asyncio.gather(*jobs) == [str(number) for number in range(150)]

    asyncio.run(main())


@pytest.mark.parametrize(
    ("sync", "asynchronous"), [(pawl.Client, pawl.AsyncClient), (pawl.Execution, pawl.AsyncExecution)]
)
def test_both_clients_have_the_same_methods(sync, asynchronous):
    def methods(kind):
        return {n: list(inspect.signature(m).parameters) for n, m in inspect.getmembers(kind, callable) if n[0] != "_"}

    assert methods(sync) == methods(asynchronous)


def test_keys_prevent_a_second_start(client):
    first = client.start(deliver.options(key="once"), "Ada")
    with pytest.raises(pawl.AlreadyExists) as caught:
        client.run(deliver.options(key="once"), "Ada")
    again = client.start(deliver.options(key="once", on_conflict="return_existing"), "Ada")
    assert (caught.value.execution_id, again.id, again.existing, first.existing) == (first.id, first.id, True, False)
    first.terminate()


def test_operations_on_a_json_workflow(client):
    client.apply([waits("gates", 1, "a", "b", "c", "d"), waits("gates", 2, "a", "b", "c", "d", "e")])
    run = client.start(pawl.workflow("gates", version=1), order=1)
    run.pause("lunch")
    assert run.info().status == "PAUSED"
    run.resume()
    run.set_variables({"seen": 1})
    run.skip("b")
    run.signal("a", {"by": "Ada"})
    run.jump("d")
    run.upgrade()
    run.reset_callbacks()
    run.retry_now()
    run.decide()
    assert run.message({"note": 1})
    run.update_task("d", "FAILED_WITH_TERMINAL_ERROR", reason="broken")
    with pytest.raises(pawl.ExecutionFailed, match="broken"):
        run.result()
    run.retry()
    run.update_task("d")
    assert [reason.ref for reason in run.why() if reason.kind == "signal"] == ["e"]
    run.cancel()
    run.rerun(from_task="d")
    assert (run.info().version, run.state(), run.tasks()[-1].ref) == (2, {"seen": 1}, "d")
    run.terminate()
    run.restart()
    assert [task.ref for task in client.search_tasks(f"workflowId = '{run.id}'")] == ["a"]
    with pytest.raises(pawl.Conflict):
        run.delete()
    run.delete(force=True, tree=True)
    assert isinstance(client.bulk("pause", [run.id])[run.id], pawl.NotFound)


def test_schedules(client):
    client.put_schedule("nightly", "0 3 * * *", deliver, {"name": "Cy"}, overlapPolicy="SKIP")
    client.pause_schedule("nightly")
    assert [(schedule.name, schedule.paused) for schedule in client.schedules()] == [("nightly", True)]
    client.resume_schedule("nightly")
    assert client.schedule("nightly").next_run.hour == 3
    run = client.execution(client.run_schedule("nightly"))
    assert run.info().input["name"] == "Cy"
    run.terminate()
    client.delete_schedule("nightly")
    with pytest.raises(pawl.NotFound):
        client.schedule("nightly")


def test_any_rpc_can_be_called(client):
    client.call(PutVariableRequest(name="raw", value="1"))
    assert [variable.name for variable in client.call(ListVariablesRequest()).variables] == ["raw"]


def test_rejections_name_the_problem(client):
    with pytest.raises(pawl.NotFound, match="no_such_function"):
        client.run("no_such_function")
    with pytest.raises(pawl.ClusterError, match=r"tasks\[0\]"):
        client.apply({"name": "broken", "tasks": [{"type": "WAIT"}]})
    with pytest.raises(ValueError, match="use host:port"):
        pawl.Client("grpc://127.0.0.1:1")
    with pytest.raises(RuntimeError, match=r"use deliver\.start"):
        deliver("Ada")


def test_payloads_larger_than_the_flow_control_windows(client):
    echo = pawl.Step(lambda text: text, "echo_large")
    with pawl.Worker(echo, client=client):
        assert client.run(echo, "é" * (3 << 20)) == "é" * (3 << 20)


def test_a_start_whose_response_is_lost_fails_over_and_happens_once(cluster):
    with Relay(cluster.address) as first, Relay(cluster.address) as second:
        client = pawl.Client([first.address, second.address], discovery=False)
        client.apply(waits("lost_response", 1, "a"))
        first.drop_responses = True
        run = client.start("lost_response")
        assert first.dropped
        assert [found.id for found in client.search("workflowType = lost_response")] == [run.id]

        # Only pings can detect this failure before the long poll of the wait times out after 35 seconds.
        first.drop_responses, second.drop_responses = False, True
        pawl.Client(cluster.address).execution(run.id).signal("a")
        run.result(timeout=20)
        assert second.dropped


def test_a_run_whose_response_is_lost_starts_one_execution(cluster: Cluster, client: pawl.Client) -> None:
    @pawl.Step
    def lost_run() -> str:
        if relay.drop_responses:
            relay.switch(cluster.address)
            relay.drop_responses = False
        return pawl.attempt().execution_id

    with Relay(cluster.address) as relay, pawl.Worker(lost_run, client=client):
        with pawl.Client(relay.address, discovery=False) as lossy:
            first = lossy.run(lost_run)
            relay.drop_responses = True
            second = lossy.run(lost_run)
        assert {found.id for found in client.search("workflowType = lost_run")} == {first, second}


def test_worker_stream_and_wait_continue_after_the_leader_is_killed():
    with Cluster(nodes=3) as cluster, pawl.Client(cluster.address.split(",")[0]) as client:

        @pawl.Step
        def interrupted() -> int:
            pawl.emit("before")
            pawl.flush()
            cluster.control("/kill?node=leader")
            pawl.emit("after")
            return pawl.attempt().number

        with pawl.Worker(interrupted, client=client):
            run = client.start(interrupted)
            assert [chunk.data for chunk in run.stream()] == ["before", "after"]
            assert run.result(DEADLINE) == 1


def test_an_unreachable_cluster_fails_after_the_timeout():
    with socket.socket() as reserved:
        reserved.bind(("127.0.0.1", 0))
        with pytest.raises(pawl.Unavailable, match="connection refused") as caught:
            pawl.Client(f"127.0.0.1:{reserved.getsockname()[1]}", timeout=0.1).start("anything")
    assert caught.value.definite


def test_behind_an_http1_proxy_the_client_and_the_worker_name_the_requirement(cluster):
    with http1_proxy(cluster.address) as address:
        assert isinstance(request(address, "GET", "/api/metadata/workflow"), list)
        client = pawl.Client(address, discovery=False)
        worker = pawl.Worker(speak, client=client)
        for use in (lambda: client.start(speak, []), lambda: client.run(speak, []), worker.run):
            with pytest.raises(pawl.Misconfigured, match=r"needs HTTP/2.*grpc_pass.*h2c://"):
                use()


def test_if_only_the_node_is_reached_over_http1_the_client_works_and_the_worker_names_the_requirement(cluster, client):
    increment = pawl.Step(lambda number: number + 1, "proxied_increment")
    with downgrading_proxy(cluster.address) as address, pawl.Client(address, discovery=False) as proxied:
        with pawl.Worker(increment, client=client):
            assert proxied.run(increment, 1) == 2
            assert list(proxied.start(increment, 1).watch())
        with pytest.raises(pawl.Misconfigured, match=r"reaches the node over HTTP/1.*grpc_pass"):
            pawl.Worker(increment, client=proxied).run()


def test_apply_keeps_an_operators_edit(client, caplog):
    def documents(n):
        return [{"name": "edited", "retryCount": n}, {"policy": "edited", "taskTypes": ["edited"], "concurrency": n}]

    def newest():
        kinds = definition_pb2.TASK_TYPE, definition_pb2.POLICY
        histories = [client.call(definition_pb2.DefinitionHistoryRequest(kind=kind, name="edited")) for kind in kinds]
        return [json.loads(h.revisions[0].source) for h in histories], histories[0].revisions[0].reason

    client.apply(documents(1))
    client.apply(documents(2), reason="release 2")
    client.apply(documents(3), if_absent=True)
    assert newest() == (documents(2), "release 2")
    assert "skipped" not in caplog.text
    client.call(definition_pb2.ApplyDefinitionRequest(source=json.dumps(documents(4))))
    client.apply(documents(2))
    assert newest() == (documents(4), "")
    assert caplog.text.count("an operator has edited: task type edited, policy edited") == 1
    client.apply(documents(5), overwrite=True)
    assert newest() == (documents(5), "")
