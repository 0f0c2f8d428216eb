"""Two copies of a forward-only application of 0.6.0, with equal names and keys in two namespaces."""

import contextlib
import os
import subprocess

import pytest

import pawl
from pawl.api.v1.namespace_pb2 import CreateNamespaceRequest


@pytest.fixture
def address():
    """A server without the test kit, which registers steps only in the default namespace."""
    command = [os.environ["PAWL_BINARY"], "sandbox", "--nodes", "1", "--profile", "wan"]
    command += ["--", "sh", "-c", "echo $PAWL_ADDR; cat"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        yield process.stdout.readline().strip()


def declare(namespace, keys):
    """Returns a function and its step. The step appends its idempotency key to keys, and fails once."""

    @pawl.step(name="charge", retries=0)
    def charge() -> str:
        keys.append(pawl.attempt().idempotency_key)
        if len(keys) == 1:
            raise ConnectionError("the provider is down")
        return namespace

    @pawl.durable(name="checkout")
    def checkout() -> str:
        return charge()

    return checkout, charge


def wait_until_parked(run):
    for _ in run.watch():
        if run.info().parked_calls:
            return
    pytest.fail(f"the execution ended without a parked call: {run.info()}")


def test_each_namespace_resolves_its_own_parked_call(address):
    """namespaces.md: "Equal execution keys in two namespaces give their steps different idempotency keys"."""
    keys, clients, runs = {"red": [], "blue": []}, {}, {}
    with contextlib.ExitStack() as stack:
        for name in keys:
            clients[name] = client = stack.enter_context(pawl.Client(address, namespace=name))
            client.call(CreateNamespaceRequest(name=name))
            checkout, charge = declare(name, keys[name])
            stack.enter_context(pawl.Worker(checkout, charge, client=client))
            runs[name] = client.start(checkout.options(key="order-1"))
            wait_until_parked(runs[name])
        with pytest.raises(pawl.NotFound):
            clients["blue"].execution(runs["red"].id).resolve("charge", again=True)
        runs["red"].resolve("charge", again=True)
        assert runs["red"].result() == "red"
        (skipped,) = runs["blue"].retry_stalled()
        runs["blue"].resolve(skipped.remedy.call, result="manual")
        assert runs["blue"].result() == "manual"
    assert keys["blue"] == [skipped.remedy.idempotency_key]
    first, second = keys["red"]
    assert first == second != keys["blue"][0]
