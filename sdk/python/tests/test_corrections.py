"""Corrected arguments, and the advice for stalls of forward-only functions."""

import contextlib
import queue
import threading

import pytest
from recorded import Execution, a, b
from support import DEADLINE, eventually

import pawl
from pawl.api.v1.function_pb2 import RecordedCall
from pawl.testing import Sandbox, SandboxError


def wait_for_task(execution, ref):
    eventually(lambda: any(task.ref == ref for task in execution.tasks()))


class Shop:
    """Deploys versions of a function that passes an address to a step. Only the address "right" is accepted."""

    def __init__(self, client, name, style):
        self.client, self.name, self.style = client, name, style
        self.attempts, self.stalls = [], queue.Queue()
        self.inline = pawl.inline_step(f"{name}_ship", retries=0) if style == "inline" else None
        self.step = self.inline or pawl.Step(lambda address: self.ship(address), f"{name}_ship", retries=0)

    def ship(self, address):
        self.attempts.append((address, pawl.attempt().idempotency_key))
        if address != "right":
            raise ValueError("unknown address")
        return address

    def function(self, address):
        def order():
            if self.style == "value":
                shipment = pawl.spawn(self.step, address)
                pawl.now()
                result = shipment.result()
            elif self.inline:
                result = self.inline(lambda: self.ship(address), input={"address": address})
            else:
                result = self.step.options(key="parcel" if self.style == "key" else "")(address)
            pawl.wait_for("delivered")
            return result

        return pawl.Function(order, self.name, rules="0.6")

    def deploy(self, address):
        return pawl.Worker(self.function(address), self.step, client=self.client, on_stall=self.stalls.put)

    def finish(self, execution, addresses):
        """Replays the corrected history in check, in a new worker and from a recording."""
        function = self.function("right")
        assert pawl.check(function, self.step, client=self.client) == []
        with self.deploy("right"):
            execution.signal("delivered")
            assert execution.result(DEADLINE) == "right"
        assert [address for address, _ in self.attempts] == addresses
        assert len({key for _, key in self.attempts}) == len(addresses)
        replay = pawl.replay(execution.record(), function, self.step)
        assert (replay.status, replay.differences) == ("completed", [])


@pytest.mark.parametrize("style", ["plain", "key", "value", "inline"])
@pytest.mark.parametrize("order", ["fix first", "verdict first", "error first"])
def test_a_call_gets_corrected_arguments(client, style, order):
    shop = Shop(client, f"corrected_{style}_{order.split()[0]}", style)
    ref = shop.step.name
    with shop.deploy("wrong"):
        execution = client.start(shop.function("wrong"))
        eventually(lambda: execution.info().parked_calls)
        if order == "verdict first":
            execution.resolve(ref, not_happened=True)
    with shop.deploy("right"):
        if order == "error first":
            execution.resolve(ref, error="wrong address")
            assert "pawl execution resolve --not-happened" in shop.stalls.get(timeout=DEADLINE).message
        if order == "verdict first":
            execution.retry_stalled()
        else:
            execution.resolve(ref, not_happened=True)
        wait_for_task(execution, "delivered")
    assert f"{ref}__again" in [task.ref for task in execution.tasks()]
    shop.finish(execution, ["wrong", "right"])


@pytest.mark.parametrize("style", ["plain", "key"])
def test_a_correction_can_be_corrected(client, style):
    shop = Shop(client, f"corrected_twice_{style}", style)
    with shop.deploy("wrong"):
        execution = client.start(shop.function("wrong"))
        eventually(lambda: execution.info().parked_calls)
    with shop.deploy("worse"):
        execution.resolve(shop.step.name, not_happened=True)
        eventually(lambda: len(shop.attempts) == 2 and execution.info().parked_calls)
    with shop.deploy("right"):
        execution.resolve(f"{shop.step.name}__again", not_happened=True)
        wait_for_task(execution, "delivered")
    shop.finish(execution, ["wrong", "worse", "right"])


def test_a_step_key_accepts_other_arguments_after_the_verdict(client):
    shop = Shop(client, "corrected_repeat", "key")

    def order():
        ship = shop.step.options(key="parcel", on_error="raise")
        with contextlib.suppress(pawl.StepFailed):
            ship("wrong")
        result = ship("right")
        pawl.wait_for("delivered")
        return result

    shop.function = lambda _: pawl.Function(order, shop.name, rules="0.6")
    with shop.deploy(""):
        execution = client.start(shop.function(""))
        assert "--not-happened" in shop.stalls.get(timeout=DEADLINE).message
        execution.resolve(shop.step.name, not_happened=True)
        wait_for_task(execution, "delivered")
    shop.finish(execution, ["wrong", "right"])


def test_a_correction_does_not_skip_a_completed_call():
    execution = Execution(lambda: pawl.each(a, [1, 2]), rules="0.6").end("a__2")
    execution.records["a"].not_happened = True
    assert "has not used the recorded call a__2" in execution.run(lambda: pawl.each(a, [3])).fault
    assert not execution.run(lambda: pawl.each(a, [3, 2])).fault
    assert (execution.calls["a__again"].replaces, execution.refs()) == ("a", ["a", "a__again"])


def test_a_lenient_call_keeps_the_error_that_the_code_has_handled():
    def body(value):
        with contextlib.suppress(pawl.StepFailed):
            a.options(strict=False, on_error="raise")(value)
        b()

    execution = Execution(lambda: body(1), rules="0.6").end("a", outcome=RecordedCall.FAILED).run()
    execution.records["a"].not_happened = True
    assert (execution.run(lambda: body(2)).fault, execution.refs()) == ("", ["b"])


def test_the_arguments_of_a_completed_call_cannot_be_corrected():
    fault = Execution(lambda: a(1), rules="0.6").end("a").run(lambda: a(2)).fault
    assert "other arguments" in fault and "not-happened" not in fault and "dropped" not in fault


@pytest.mark.parametrize("declared", [("a", "b"), ("b",)])
@pytest.mark.parametrize("options", [{"rules": "0.6"}, {"strict": True}])
def test_only_a_classic_function_is_advised_to_drop_a_replaced_step(declared, options):
    fault = Execution(lambda: a(), **options).end("a").run(lambda: b(), declared=declared).fault
    assert ("dropped=" in fault, 'was="a"' in fault) == ("strict" in options, "a" not in declared)
    assert "strict" in options or "pawl.since" in fault


@pytest.mark.parametrize("remedy", ["was", "guard"])
def test_the_advice_for_a_replaced_step_finishes_old_and_new_orders(client, remedy):
    payments, stalls = [], queue.Queue()

    def payment(processor, **options):
        return pawl.Step(lambda order: payments.append((order, processor)), f"{remedy}_{processor}", **options)

    def deploy(choose, *steps, **options):
        def checkout(order: str) -> None:
            choose()(order)
            pawl.wait_for("shipped")

        function = pawl.Function(checkout, f"replaced_{remedy}", rules="0.6", **options)
        pawl.register(function, client=client)
        return pawl.Worker(function, *steps, client=client, on_stall=stalls.put)

    def start(order):
        execution = client.start(pawl.remote_function(f"replaced_{remedy}"), order=order)
        wait_for_task(execution, "shipped")
        return execution

    def finish(execution):
        with contextlib.suppress(pawl.Conflict):  # The new worker may have finished it.
            execution.retry_stalled()
        execution.result(DEADLINE)

    def stall_of(execution):
        execution.signal("shipped")
        while (stall := stalls.get(timeout=DEADLINE)).execution_id != execution.id:
            pass
        assert "dropped" not in stall.message
        return stall.message

    card, psp = payment("card"), payment("psp")
    with deploy(lambda: card, card):
        old = start("old")
    with deploy(lambda: psp, psp):
        new = start("new")
        assert f'was="{card.name}"' in stall_of(old)
    if remedy == "was":
        renamed = payment("psp", was=card.name)
        with deploy(lambda: renamed, renamed):
            new.signal("shipped")
            finish(old), finish(new)
    else:
        with deploy(lambda: psp if pawl.since("psp") else card, card, psp):
            assert "let the older executions finish, and then remove that guard" in stall_of(new)
            finish(old)
            guarded = start("guarded")
        with deploy(lambda: psp, psp, dropped="since.psp"):
            guarded.signal("shipped")
            finish(new), finish(guarded)
        assert payments.pop() == ("guarded", "psp")
    assert payments == [("old", "card"), ("new", "psp")]


def test_a_join_with_another_input_names_the_safe_remedy_first():
    @pawl.durable
    def pay_once(run: int) -> None: ...

    @pawl.durable
    def pay_batch(run: int) -> None:
        pay_once.options(key="march")(run)

    with Sandbox(pay_batch, pay_once) as sandbox:
        sandbox.run(pay_batch, 1)
        with pytest.raises(
            SandboxError, match=r"same input, or set strict=False.*fail_if_running.*does the work again"
        ):
            sandbox.run(pay_batch, 2)


def test_an_earlier_error_is_explained_and_a_confirmed_verdict_clears_it(caplog):
    refusals = [pawl.Terminal("declined")]

    @pawl.step
    def find_account() -> None: ...

    @pawl.durable
    def pay_account() -> None:
        find_account()
        wire()

    @pawl.step
    def wire() -> None:
        if refusals:
            raise refusals.pop()

    @pawl.durable
    def pay_accounts() -> list[str]:
        try:
            pay_account.options(key="march")()
        except pawl.StepFailed as error:
            pawl.sleep(1)
            assert "earlier_error" not in vars(error)
            return [error.message, error.type, str(error), error.earlier_error]
        return []

    with Sandbox(pay_accounts, pay_account, find_account, wire) as sandbox:
        first, second = sandbox.run(pay_accounts), sandbox.run(pay_accounts)
        child = pay_account.find("march")
        assert (first[:3], first[3]) == (second[:3], "")
        assert child.id in second[3] and "find_account" in second[3]
        assert [message for message in caplog.messages if second[3] in message] == [f"call pay_account: {second[3]}"]
        with pytest.raises(pawl.ClusterError, match="confirmed"):
            child.resolve("find_account", not_happened=True)
        with pytest.raises(ValueError, match="only to not_happened"):
            child.resolve("find_account", again=True, confirmed=True)
        child.resolve("find_account", not_happened=True, confirmed=True)
        assert sandbox.run(pay_accounts) == []


def test_an_abandoned_attempt_is_retried_with_its_key(client):
    keys, released = [], threading.Event()

    @pawl.step(retries=pawl.Retries(1, delay=0))
    def hang_once() -> None:
        keys.append(pawl.attempt().idempotency_key)
        if len(keys) == 1:
            released.wait(DEADLINE)

    @pawl.durable
    def hanging_order() -> None:
        hang_once()

    with pawl.Worker(hanging_order, hang_once, client=client):
        execution = client.start(hanging_order)
        eventually(lambda: keys)
        execution.resolve("hang_once", abandon=True)
        released.set()
        execution.result(DEADLINE)
    assert keys == [keys[0]] * 2
