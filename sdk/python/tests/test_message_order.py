"""The option message_order, its warning, and the finished tasks that asyncio.wait lists as pending."""

import asyncio
import functools
from dataclasses import dataclass

import pytest
from google.protobuf import text_format

import pawl
from pawl._replay.sampler import recent_warnings
from pawl._transport.channel import Channel
from pawl.api.v1.function_pb2 import ListCallsRequest, ListCallsResponse, ListFeaturesRequest, ListFeaturesResponse
from pawl.testing import Sandbox, SandboxError

NAMES = "stop", "go"
WARNING = 'receives the message "go" before "stop"'
UPGRADE_WARNING = '"stop" and "go" at once; an open execution lets the earlier wait win, but new executions will take'


async def first_message(form: str, early: bool) -> str:
    """Returns the name of the winner. If early is set, the waits are open before their messages arrive."""
    if not early:
        await asyncio.sleep(3600)
    waits = [asyncio.create_task(pawl.wait_for(name)) if form == "wait" else pawl.receive(name) for name in NAMES]
    if early:
        await asyncio.sleep(3600)
    if form == "wait":
        done, _ = await asyncio.wait(waits, return_when=asyncio.FIRST_COMPLETED)
        return "stop" if waits[0] in done else "go"
    if form == "gather":
        return (await asyncio.gather(*waits))[0]
    return await pawl.race(*waits) if form == "race" else (await pawl.select(*waits)).result()


def approval(order, **options):
    async def approve(form: str, early: bool) -> str:
        winner = await first_message(form, early)
        await pawl.wait_for("end")
        return winner

    return pawl.Function(approve, message_order=order, **options)


def send(sandbox, run, *names):
    sandbox.advance(1)
    for name in names:
        run.signal(name, name)
    return run


def warnings(caplog):
    lines = [record.getMessage() for record in caplog.records if "message_order" in record.getMessage()]
    caplog.clear()
    return lines


@pytest.mark.parametrize("replay", [True, False], ids=["replayed", "loaded"])
@pytest.mark.parametrize("order", [None, "arrival", "code"])
def test_the_option_selects_the_winner_and_ends_the_warning(caplog, order, replay):
    function = approval(order)
    with Sandbox(function, replay=replay) as sandbox:
        for form, early in [("select", False), ("race", False), ("wait", False), ("race", True), ("wait", True)]:
            run = send(sandbox, sandbox.start(function, form, early), "go", "stop", "end")
            assert run.result() == ("stop" if order == "code" else "go"), (form, early)
            pawl.replay(run.record(), approval("code" if order != "code" else None)).assert_same()
    logged = warnings(caplog)
    assert len(logged) == (order is None)
    assert logged == list(recent_warnings), "pytest must show the warning of a test that passes"
    assert all(
        WARNING in line and 'message_order="arrival"' in line and 'message_order="code"' in line for line in logged
    )


def test_check_warns_only_if_the_orders_have_different_winners(caplog):
    differing = {("select", False), ("race", False), ("wait", False), ("race", True), ("wait", True)}
    served = approval("arrival")
    with Sandbox(served) as sandbox:
        for form in ("select", "race", "wait", "gather"):
            for early in (False, True):
                for sent in (("go", "stop"), ("stop", "go"), ("go",)):
                    run = send(sandbox, sandbox.start(served, form, early), *sent)
                    sandbox.advance(7200)
                    if sent == ("go",):
                        run.signal("stop", "stop")
                        sandbox.advance(1)
                    assert pawl.check(approval(None), client=sandbox.client) == []
                    # In arrival order, asyncio.wait also omits a "go" that follows "stop".
                    expected = (sent == ("go", "stop") and (form, early) in differing) or (
                        sent == ("stop", "go") and (form, early) == ("wait", True)
                    )
                    assert len(warnings(caplog)) == expected, (form, early, sent)
                    run.signal("end", None)
                    run.result()


def test_check_finds_a_losing_wait_that_the_race_has_dropped(caplog):
    def approve() -> None:
        pawl.sleep(3600)
        pawl.race(*(functools.partial(pawl.wait_for, name) for name in NAMES))
        pawl.wait_for("end")

    served = pawl.Function(approve, message_order="arrival")
    with Sandbox(served) as sandbox:
        for _ in range(2):
            send(sandbox, sandbox.start(served), "go", "stop")
        sandbox.advance(7200)
        assert pawl.check(pawl.Function(approve), client=sandbox.client) == []
    assert [WARNING in line for line in warnings(caplog)] == [True]


@pytest.mark.parametrize("order", ["arrival", "code"])
def test_check_warns_of_several_names_only_in_code_order(caplog, order):
    served = approval(order)
    with Sandbox(served) as sandbox:
        for form in ("select", "race", "wait"):
            for early in (False, True):
                for sent in ((), ("stop",), ("go",), ("go", "stop")):
                    run = send(sandbox, sandbox.start(served, form, early), *sent)
                    sandbox.advance(7200)
                    assert pawl.check(served, client=sandbox.client) == []
                    assert warnings(caplog) == []
                    assert pawl.check(approval(None), client=sandbox.client) == []
                    logged = [line for line in warnings(caplog) if UPGRADE_WARNING in line]
                    assert len(logged) == (order == "code"), (form, early, sent)
                    assert all('message_order="arrival"' in line and 'message_order="code"' in line for line in logged)
                    send(sandbox, run, "stop", "end").result()


# ListCalls has returned these journals for an execution of the SDK 0.4.0 that has not received a message.
OPEN_WAITS = """calls { id: 2 ref: "stop" kind: CALL_KIND_SIGNAL name: "stop" }
    calls { id: 3 ref: "go" kind: CALL_KIND_SIGNAL name: "go" }"""
JOURNALS = {"server 0.4.0": OPEN_WAITS, "upgraded": OPEN_WAITS + " rules: FUNCTION_RULES_V0_4 code_order: true"}


@pytest.mark.parametrize("server", JOURNALS)
def test_check_warns_once_of_the_undecided_waits_of_an_older_sdk(caplog, monkeypatch, server):
    def approve() -> None:
        pawl.select(pawl.receive("stop"), pawl.receive("go"))

    call = Channel.call

    async def with_recorded_journal(self, request, **options):
        if isinstance(request, ListCallsRequest):
            return text_format.Parse(f"journal {{ {JOURNALS[server]} }}", ListCallsResponse())
        return await call(self, request, **options)

    function = pawl.Function(approve, rules="0.4")
    with Sandbox(function) as sandbox:
        for _ in range(2):
            send(sandbox, sandbox.start(function))
        monkeypatch.setattr(Channel, "call", with_recorded_journal)
        assert pawl.check(function, client=sandbox.client) == []
    assert [UPGRADE_WARNING in line for line in warnings(caplog)] == [True]


def test_one_name_beside_a_timer_causes_no_warning_in_code_order(caplog):
    async def remind() -> None:
        await pawl.select(pawl.receive("a"), pawl.after(60))
        await pawl.race(pawl.receive("b"), pawl.after(60))
        await pawl.race(lambda: pawl.wait_for("c"), pawl.after(60))
        task = asyncio.create_task(pawl.wait_for("d"))
        await asyncio.wait([task], timeout=60, return_when=asyncio.FIRST_COMPLETED)
        task.cancel()
        await pawl.wait_for("end")

    served = pawl.Function(remind, message_order="code")
    with Sandbox(served) as sandbox:
        for sent in ("", "abcd"):
            send(sandbox, sandbox.start(served), *sent)
        sandbox.advance(7200)
        assert pawl.check(pawl.Function(remind), client=sandbox.client) == []
    assert warnings(caplog) == []


def test_a_worker_warns_once_when_it_continues_executions_in_code_order(caplog):
    old, new = approval("code"), approval(None)
    with Sandbox(old) as sandbox:
        runs = [send(sandbox, sandbox.start(old, "select", False), "go", "stop", "end") for _ in range(2)]
        with pawl.Worker(new, client=sandbox.client):
            assert [run.result() for run in runs] == ["stop", "stop"]
    assert [UPGRADE_WARNING in line for line in warnings(caplog)] == [True]


def test_the_option_applies_to_the_methods_of_an_entity():
    @pawl.entity(message_order="code")
    @dataclass
    class Gate:
        async def decide(self) -> str:
            return await first_message("select", early=False)

    with Sandbox(Gate) as sandbox:
        assert send(sandbox, pawl.ref(Gate, "a").decide.start(), "go", "stop").result() == "stop"


@pytest.mark.parametrize("replay", [True, False], ids=["replayed", "loaded"])
def test_a_ready_loser_of_a_race_keeps_its_message_in_code_order(replay):
    @pawl.function(message_order="code")
    def races(form: str, got: list[str]) -> list[object]:
        while len(got) < 2:
            stop, go = pawl.receive("stop"), pawl.receive("go")
            pawl.sleep(60)
            got.append(pawl.race(stop, go))
            if form == "read":
                return [*got, go.result(), pawl.race(pawl.receive("go"), pawl.after(60))]
            if form == "continue":
                pawl.continue_with(form, got)
        return got

    with Sandbox(races, replay=replay) as sandbox:
        for form, expected in {"loop": [], "continue": [], "read": [None]}.items():
            assert send(sandbox, sandbox.start(races, form, []), "go", "stop").result() == ["stop", "go", *expected]


def test_an_unknown_order_is_refused():
    with pytest.raises(ValueError, match='message_order is \'fifo\'; the allowed values are "arrival" and "code"'):
        approval("fifo")


@pytest.mark.parametrize("build", [None, "shop/1"])
def test_a_cluster_that_would_ignore_the_code_order_is_refused(monkeypatch, build):
    call = Channel.call

    async def without_the_feature(self, request, **options):
        if isinstance(request, ListFeaturesRequest):
            return ListFeaturesResponse(features=["builds", "repairs"])
        return await call(self, request, **options)

    with Sandbox(approval(None)) as sandbox, pawl.Client(sandbox.address) as client:
        monkeypatch.setattr(Channel, "call", without_the_feature)
        monkeypatch.setattr("pawl._transport.channel.ENABLE_SECONDS", 0)
        pawl.register(approval("arrival"), client=client, build=build)
        with pytest.raises(pawl.ClusterError, match="does not support message order; upgrade the servers"):
            pawl.register(approval("code"), client=client, build=build)


@pawl.Step
def pay() -> None:
    pass


@pytest.mark.parametrize("replay", [True, False], ids=["replayed", "loaded"])
@pytest.mark.parametrize("strict", [False, True])
def test_a_canceled_pending_task_leaves_its_message_to_the_next_wait(strict, replay):
    @pawl.function(strict=strict, message_order="arrival")
    async def cancels_the_rest(form: str, got: list[str]) -> list[str]:
        receive = pawl.receive if form == "future" else pawl.wait_for
        while len(got) < 3:
            tasks = [asyncio.ensure_future(receive(name)) for name in NAMES]
            await asyncio.sleep(3600)
            done, pending = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
            got += [task.result() for task in tasks if task in done]
            for task in tasks:
                if task in pending:
                    task.cancel()
            if form == "step":
                await pay.options(key=str(len(got)))()
            if form == "continue":
                pawl.continue_with(form, got)
        return got

    with Sandbox(cancels_the_rest, pay, replay=replay) as sandbox:
        for form in ("call", "future", "step", "continue"):
            run = send(sandbox, sandbox.start(cancels_the_rest, form, []), "go", "stop", "go")
            assert run.result() == ["go", "stop", "go"], form
            pawl.replay(run.record(), cancels_the_rest, pay).assert_same()


@pytest.mark.parametrize("form", ["wrapper", "done", "callback"])
def test_a_canceled_task_that_has_affected_the_code_stalls_instead_of_repeating_its_message(form):
    async def wrapper(name: str) -> str:
        return await pawl.wait_for(name)

    @pawl.function(message_order="arrival")
    async def cancels_a_used_task() -> None:
        stop, go = (asyncio.create_task((wrapper if form == "wrapper" else pawl.wait_for)(name)) for name in NAMES)
        if form == "callback":
            stop.add_done_callback(lambda _: None)
        await asyncio.sleep(3600)
        await asyncio.wait([stop, go], return_when=asyncio.FIRST_COMPLETED)
        stop.cancel()
        assert form != "done" or stop.done()
        await pawl.wait_for("stop")

    with pytest.raises(SandboxError, match="waits for stop again"), Sandbox(cancels_a_used_task) as sandbox:
        send(sandbox, sandbox.start(cancels_a_used_task), "go", "stop").result()
