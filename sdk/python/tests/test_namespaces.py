import base64
import contextlib
import hmac
import json
import subprocess
import time
from collections.abc import Iterator
from types import SimpleNamespace
from typing import Any

import pytest
from proxies import downgrading_proxy, forward_request
from support import Cluster, eventually, python

import pawl
from pawl._client.client import reset_default_clients
from pawl.api.v1.function_pb2 import ListFeaturesResponse
from pawl.api.v1.namespace_pb2 import CreateNamespaceRequest, DeleteNamespaceRequest
from pawl.api.v1.queue_pb2 import ListQueuesRequest
from pawl.api.v1.worker_pb2 import ListWorkersRequest
from pawl.testing import Sandbox


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    """Replaces the shared node, where a second namespace would change the advice that other tests read."""
    with Cluster(nodes=1) as running:
        yield running


@pawl.function
def sleeper() -> None:
    pawl.sleep(3600)


def create(cluster: Cluster, name: str, max_open: int = 0) -> pawl.Client:
    client = pawl.Client(cluster.address, namespace=name)
    client.call(CreateNamespaceRequest(name=name, max_open=max_open))
    return client


def twin(label: str) -> tuple[Any, Any]:
    @pawl.step(name="twin_charge")
    def charge() -> list[str]:
        return [label, pawl.attempt().idempotency_key]

    @pawl.function(name="twin_order")
    def order() -> list[str]:
        return charge()

    return order, charge


def test_workers_with_the_same_names_get_only_the_work_of_their_namespace(cluster: Cluster) -> None:
    clients = {name: create(cluster, name) for name in ("red", "blue")}
    with contextlib.ExitStack() as workers:
        for name, client in clients.items():
            order, charge = twin(name)
            workers.enter_context(pawl.Worker(order, charge, client=client, name="twin"))
        red, blue = (client.start(order.options(key="same")) for client in clients.values())
        (first, first_key), (second, second_key) = red.result(), blue.result()
    assert (first, second) == ("red", "blue")
    assert first_key != second_key
    assert red.record()
    with pytest.raises(pawl.NotFound):
        clients["blue"].execution(red.id).result()


def test_an_implicit_client_in_a_step_has_the_namespace_of_the_worker(
    cluster: Cluster, monkeypatch: pytest.MonkeyPatch, request: pytest.FixtureRequest
) -> None:
    @pawl.step
    def start_sleeper() -> str:
        return sleeper.start().id

    @pawl.step
    async def start_sleeper_async() -> str:
        return (await sleeper.start_async()).id

    monkeypatch.setenv("PAWL_ADDR", cluster.address)
    reset_default_clients()
    request.addfinalizer(reset_default_clients)
    client = create(cluster, "implicit")
    with pawl.Worker(start_sleeper, start_sleeper_async, sleeper, client=client):
        for step in (start_sleeper, start_sleeper_async):
            client.execution(client.run(step)).terminate()


def test_an_unknown_namespace_fails_calls_and_stops_workers(cluster: Cluster) -> None:
    client = pawl.Client(cluster.address, namespace="absent")
    for call in (lambda: client.start(sleeper), lambda: client.run(sleeper), pawl.Worker(sleeper, client=client).run):
        with pytest.raises(pawl.NoNamespace, match="pawl namespace create absent") as refusal:
            call()
        assert refusal.value.definite


def test_deleting_a_namespace_stops_its_workers(cluster: Cluster) -> None:
    client = create(cluster, "temporary")
    service = pawl.Worker(twin("unused")[1], client=client)._start(None)
    eventually(lambda: client.call(ListWorkersRequest()).workers)
    client.call(DeleteNamespaceRequest(name="temporary"))
    assert isinstance(service.ended.exception(60), pawl.NoNamespace)


def test_the_quota_refuses_a_start_definitely(cluster: Cluster) -> None:
    client = create(cluster, "small", max_open=1)
    client.start(sleeper)
    for call in (client.start, client.run):
        with pytest.raises(pawl.QuotaExceeded, match="quota of 1") as refusal:
            call(sleeper)
        assert refusal.value.definite


def test_advice_in_a_stall_reason_keeps_the_namespace(cluster: Cluster) -> None:
    @pawl.function
    def misadvised() -> None:
        raise KeyError("read `pawl execution why`")

    client = create(cluster, "advice")
    stalls: list[pawl.Stall] = []
    with pawl.Worker(misadvised, client=client, on_stall=stalls.append):
        client.start(misadvised)
        assert "`pawl execution why --namespace advice`" in eventually(lambda: stalls)[0].message


class OldServer:
    """A proxy that ignores the namespace, as a development server of version 0.5.0 does."""

    def __init__(self, node: str) -> None:
        self.node = node
        self.address = ""
        self.current = False  # It passes the header and the feature on.
        self.calls: set[str] = set()

    def forward(self, _: str, method: str, path: str, headers: dict[str, str], body: bytes) -> Any:
        if not self.current:
            self.calls.add(path.rpartition("/")[2])
            headers.pop("pawl-namespace", None)
        status, fields, answer = forward_request(self.node, method, path, headers, body)
        if not self.current and path.endswith("/Features") and status == 200:
            features = [name for name in ListFeaturesResponse.FromString(answer).features if name != "namespaces"]
            answer = ListFeaturesResponse(features=features).SerializeToString()
        return status, [*fields, ("pawl-development", "true")], answer


@pytest.fixture
def old(cluster: Cluster) -> Iterator[OldServer]:
    server = OldServer(cluster.address)
    with downgrading_proxy(cluster.address, server.forward) as server.address:
        yield server


def test_a_server_that_ignores_the_namespace_receives_no_scoped_request(old: OldServer) -> None:
    with pawl.Client(old.address, namespace="red", discovery=False) as client:
        for call in (lambda: client.start(sleeper), pawl.Worker(sleeper, client=client).run):
            with pytest.raises(pawl.Misconfigured, match=r"needs Pawl 0\.6\.0") as refusal:
                call()
            assert refusal.value.definite
    assert old.calls == {"Status", "Features"}


def test_the_namespace_is_confirmed_again_after_a_development_server_restarts(cluster: Cluster, old: OldServer) -> None:
    create(cluster, "restarted")
    old.current = True
    with pawl.Client(old.address, namespace="restarted", discovery=False) as client, Cluster(nodes=1) as second:
        client.call(ListQueuesRequest())
        old.node, old.current = second.address, False
        with pytest.raises(pawl.Misconfigured, match="does not support namespaces"):
            client.call(ListQueuesRequest())


@pytest.mark.parametrize("namespace", [None, "", "default"])
def test_the_default_namespace_needs_no_feature_check(old: OldServer, namespace: str | None) -> None:
    with pawl.Client(old.address, namespace=namespace, discovery=False) as client:
        client.call(ListQueuesRequest())
    assert old.calls == {"Status", "List"}


def test_the_option_overrides_the_environment(cluster: Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PAWL_NAMESPACE", "absent")
    with pytest.raises(pawl.NoNamespace):
        pawl.Client(cluster.address).call(ListQueuesRequest())
    pawl.Client(cluster.address, namespace="").call(ListQueuesRequest())
    monkeypatch.setenv("PAWL_NAMESPACE", "")
    pawl.Client(cluster.address).call(ListQueuesRequest())


@pytest.mark.parametrize("name", ["Red", "-a", "a-", "a/b", "a\n", "a" * 64])
def test_an_invalid_name_is_rejected_at_construction(name: str, monkeypatch: pytest.MonkeyPatch) -> None:
    with pytest.raises(ValueError, match=r"^namespace is .* lower-case"):
        pawl.Client(namespace=name)
    monkeypatch.setenv("PAWL_NAMESPACE", name)
    with pytest.raises(ValueError, match=r"^PAWL_NAMESPACE is"):
        pawl.AsyncClient()


def test_a_sandbox_ignores_the_namespace_of_the_environment(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PAWL_NAMESPACE", "absent")
    order, charge = twin("sandbox")
    with Sandbox(order, charge), pawl.Worker(charge):
        assert order.run()[0] == "sandbox"
        pawl.Client().call(ListQueuesRequest())


def test_serve_takes_a_namespace_and_logs_it(cluster: Cluster) -> None:
    client = create(cluster, "option")
    program = "import pawl; pawl.step(name='ping')(lambda: 'pong'); pawl.serve(namespace='option')"
    with python(cluster.address, "-c", program, stderr=subprocess.PIPE) as worker:
        assert worker.stderr is not None
        assert worker.stderr.readline().endswith(" in namespace option\n")
        assert [listed.queues for listed in eventually(lambda: client.call(ListWorkersRequest()).workers)] == [["ping"]]


def test_a_worker_refuses_an_invalid_or_ambiguous_namespace() -> None:
    with pytest.raises(ValueError, match="namespace is 'No Name'"):
        pawl.Worker(sleeper, namespace="No Name")
    with pytest.raises(ValueError, match="namespace is 'red', but the client selects 'blue'"):
        pawl.Worker(sleeper, namespace="red", client=pawl.Client(namespace="blue"))


def test_a_serverless_handler_reports_its_namespace(cluster: Cluster) -> None:
    create(cluster, "woken")
    body, timestamp = '{"type":"pawl.wake","build":"shop/1","probe":true}', str(int(time.time()))
    signature = base64.b64encode(hmac.digest(b"key", f"id.{timestamp}.{body}".encode(), "sha256")).decode()
    headers = {"Webhook-Id": "id", "Webhook-Timestamp": timestamp, "Webhook-Signature": f"v1,{signature}"}
    context = SimpleNamespace(get_remaining_time_in_millis=lambda: 60_000)
    for selected, expected in (("woken", "woken"), ("", "default")):
        client = pawl.Client(cluster.address, namespace=selected)
        handler = pawl.lambda_handler(sleeper, secret="key", build="shop/1", client=client)
        assert json.loads(handler({"headers": headers, "body": body}, context)["body"])["namespace"] == expected
