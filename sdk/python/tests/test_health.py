"""The liveness and readiness probes of a worker."""

import contextlib
import http.client
import socket
import threading

import pytest
from support import DEADLINE, Cluster, eventually

import pawl

released = threading.Event()


@pawl.step
async def block_the_loop() -> None:
    released.wait(DEADLINE)


def free_address() -> str:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return f"127.0.0.1:{listener.getsockname()[1]}"


def status(address: str, path: str) -> int:
    with contextlib.closing(http.client.HTTPConnection(address, timeout=DEADLINE)) as connection:
        connection.request("GET", path)
        return connection.getresponse().status


def test_an_outage_fails_only_the_readiness_probe(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PAWL_HEALTH_ADDR", address := free_address())
    with contextlib.ExitStack() as stack:
        with Cluster(nodes=1) as cluster:
            client = stack.enter_context(pawl.Client(cluster.address))
            stack.enter_context(pawl.Worker(block_the_loop, client=client))
            eventually(lambda: status(address, "/readyz") == 200)
            with pytest.raises(OSError, match="give each worker its own health_address"):
                pawl.Worker(block_the_loop, client=client).start()
        eventually(lambda: status(address, "/readyz") == 503)
        assert (status(address, "/livez"), status(address, "/other")) == (200, 404)
    with pytest.raises(ConnectionRefusedError):
        status(address, "/livez")


def test_a_blocked_event_loop_fails_the_liveness_probe(client: pawl.Client) -> None:
    with pawl.Worker(block_the_loop, client=client, health_address=(address := free_address())):
        run = client.start(block_the_loop)
        eventually(lambda: status(address, "/livez") == 503)
        released.set()
        run.result(DEADLINE)
        eventually(lambda: status(address, "/livez") == 200)


@pytest.mark.parametrize("address", ["8081", "127.0.0.1:0", "127.0.0.1:70000", "http://127.0.0.1:8081"])
def test_an_invalid_health_address_is_refused(client: pawl.Client, address: str) -> None:
    with pytest.raises(ValueError, match="use HOST:PORT or :PORT"):
        pawl.Worker(block_the_loop, client=client, health_address=address).start()
