"""Workers behind a path that fails temporarily."""

import contextlib
import itertools
from collections.abc import Iterator
from typing import Any

import pytest
from proxies import downgrading_proxy, forward_request, http1_proxy
from support import DEADLINE, Cluster, Relay, eventually

import pawl
from pawl._worker import worker as worker_module

PAGES = {"404": 404, "401": 401, "403": 403, "502": 502}
FAULTS = [*PAGES, "HTTP/1 only", "HTTP/1 to the node"]
_names = (f"reconnect_{number}" for number in itertools.count())


@contextlib.contextmanager
def faulty_proxy(node: str, fault: str) -> Iterator[str]:
    def error_page(*_: object) -> Any:
        return PAGES[fault], [("content-type", "text/html")], b"<h1>Error</h1>"

    forward = error_page if fault in PAGES else forward_request
    with http1_proxy(node) if fault == "HTTP/1 only" else downgrading_proxy(node, forward) as address:
        yield address


@pytest.fixture
def errors(monkeypatch: pytest.MonkeyPatch) -> list[pawl.ClusterError]:
    """Collects the errors of the worker's attempts. A failed call ends its attempt immediately."""
    seen: list[pawl.ClusterError] = []
    tolerates = worker_module.Service._tolerates

    async def record(service: Any, error: pawl.ClusterError, registering: bool) -> bool:
        seen.append(error)
        return await tolerates(service, error, registering)

    monkeypatch.setattr(worker_module.Service, "_tolerates", record)
    return seen


def new_worker(address: str, **options: Any) -> tuple[pawl.Worker, pawl.Step]:
    step = pawl.Step(lambda number: number + 1, next(_names))
    return pawl.Worker(step, client=pawl.Client(address, discovery=False, timeout=0.1), **options), step


def await_retries(worker: pawl.Worker, errors: list[pawl.ClusterError]) -> None:
    eventually(lambda: len(errors) >= 4 or worker._service.ended.done())
    assert not worker._service.ended.done()


@pytest.mark.parametrize("fault", FAULTS)
def test_a_worker_that_had_a_stream_outlasts_a_fault_of_the_path(cluster, errors, monkeypatch, fault):
    monkeypatch.setattr(worker_module, "_START_SECONDS", 0)
    with Relay(cluster.address) as relay, faulty_proxy(cluster.address, fault) as proxy:
        # A build is registered again before each stream, which this proxy needs because it never answers a stream.
        worker, _ = new_worker(relay.address, build=f"{next(_names).replace('_', '-')}/v1")
        with worker:
            eventually(lambda: not worker._service.work_stream.readiness_problem())
            relay.switch(proxy)
            for node in worker._service._channel.nodes.all.values():
                node.verified = False  # as after a failover to an address that the worker has not used yet
            await_retries(worker, errors)
            relay.switch(cluster.address)
            eventually(lambda: not worker._service.work_stream.readiness_problem())


@pytest.mark.parametrize("fault", FAULTS)
def test_a_starting_worker_outlasts_a_brief_fault_of_the_path(cluster, client, errors, monkeypatch, fault):
    monkeypatch.setattr(worker_module, "_START_SECONDS", DEADLINE)
    with faulty_proxy(cluster.address, fault) as proxy, Relay(proxy) as relay:
        worker, step = new_worker(relay.address)
        with worker:
            await_retries(worker, errors)
            relay.switch(cluster.address)
            assert client.start(step, 1).result(DEADLINE) == 2


@pytest.mark.parametrize("fault", ["404", "HTTP/1 only", "HTTP/1 to the node"])
def test_a_worker_skips_a_misconfigured_address(cluster, client, fault):
    with faulty_proxy(cluster.address, fault) as proxy, Relay(cluster.address) as relay:
        worker, step = new_worker(f"{proxy},{relay.address}")
        with worker:
            eventually(lambda: worker._service.work_stream.connected or worker._service.ended.done())
            assert not worker._service.ended.done()
            assert client.start(step, 1).result(DEADLINE) == 2


@pytest.mark.parametrize(("fault", "message"), [("404", "is not a Pawl node"), ("401", "HTTP status 401")])
def test_a_lasting_fault_stops_a_starting_worker(cluster, monkeypatch, fault, message):
    monkeypatch.setattr(worker_module, "_START_SECONDS", 0.1)
    with faulty_proxy(cluster.address, fault) as proxy, pytest.raises(pawl.ClusterError, match=message):
        new_worker(proxy)[0].run()


def test_a_worker_that_stops_before_its_first_connection_raises_the_fault(cluster, monkeypatch, errors):
    monkeypatch.setattr(worker_module, "_START_SECONDS", DEADLINE)
    is_reported = pytest.raises(pawl.ClusterError, match="is not a Pawl node")
    with faulty_proxy(cluster.address, "404") as proxy, is_reported, new_worker(proxy)[0]:
        eventually(lambda: errors)


def test_a_lasting_denial_by_a_proxy_stops_a_worker_that_had_a_stream(cluster, monkeypatch):
    monkeypatch.setattr(worker_module, "_CREDENTIAL_SECONDS", 0.1)
    with Relay(cluster.address) as relay, faulty_proxy(cluster.address, "401") as proxy:
        worker, _ = new_worker(relay.address, build="denied/v1")
        worker.start()
        eventually(lambda: worker._service.work_stream.connected)
        relay.switch(proxy)
        assert isinstance(worker._service.ended.exception(DEADLINE), pawl.Unauthenticated)


def test_an_address_of_another_cluster_does_not_stop_a_worker_while_its_own_is_faulty(cluster, errors):
    with Cluster(nodes=1) as other, Relay(cluster.address) as relay, http1_proxy(cluster.address) as proxy:
        worker, _ = new_worker(f"{relay.address},{other.address}")
        with worker:
            eventually(lambda: worker._service.work_stream.connected)
            relay.switch(proxy)
            await_retries(worker, errors)
            relay.switch(cluster.address)
            eventually(lambda: not worker._service.work_stream.readiness_problem())
