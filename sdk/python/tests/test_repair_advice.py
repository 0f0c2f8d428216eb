"""Follows the advice of errors, plans and `why` with the CLI, and checks the result against a ledger."""

import contextlib
import json
import os
import pty
import re
import shlex
import subprocess
import urllib.request
from collections.abc import Iterator
from typing import Any

import pytest
from support import DEADLINE, Cluster, eventually

import pawl

REFUSED = 4  # the exit code

ledger: dict[str, tuple[str, int]] = {}  # by idempotency key
broken: set[str] = set()


def book(account: str, cents: int) -> None:
    if account in broken:
        raise pawl.Terminal(f"{account} is unavailable")
    ledger[pawl.attempt().idempotency_key] = account, cents


def balances() -> dict[str, int]:
    sums = {name: sum(cents for account, cents in ledger.values() if account == name) for name, _ in ledger.values()}
    return {name: cents for name, cents in sums.items() if cents}


@pawl.step
def advice_refund(account: str, cents: int) -> None:
    if account not in broken:  # Otherwise the charge was declined.
        book(account, -cents)


@pawl.step(compensation=advice_refund)
def advice_charge(account: str, cents: int) -> None:
    book(account, cents)


@pawl.step
def advice_mail() -> None:
    book("mail", 0)


@pawl.step(park=True, retries=0)
def advice_quote() -> int:
    if "quote" in broken:
        raise ConnectionError("the provider is down")
    return 40


@pawl.step
def advice_price(item: int) -> int:
    return 10_000 if "prices" in broken else 100


@pawl.function(strict=True)
def metered() -> None:
    usage = pawl.wait_for("usage", int) + pawl.wait_for("usage", int)
    advice_charge("customer", 100 + usage)
    advice_mail()


@pawl.function(strict=True)
def salaries() -> None:
    advice_charge("employer", 900)
    pawl.each(lambda name: advice_charge(name, 300), ["ann", "bob", "eve"], limit=1)


@pawl.function(strict=True)
def shipment() -> None:
    advice_charge("carrier", advice_quote())


@pawl.function(strict=True)
def purchase() -> None:
    advice_charge("buyer", 500)
    shipment()


@pawl.function
def basket() -> None:
    total = sum(pawl.each(advice_price, [1, 2, 3], limit=1))
    if total > 1000:
        raise pawl.Terminal("the total is too high")
    advice_charge("buyer", total)


@pytest.fixture(autouse=True)
def worker(client: pawl.Client, cluster: Cluster, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    monkeypatch.setenv("PAWL_ADDR", cluster.address)
    ledger.clear()
    broken.clear()
    steps = advice_refund, advice_charge, advice_mail, advice_quote, advice_price
    with pawl.Worker(*steps, metered, salaries, shipment, purchase, basket, client=client):
        yield


def cli(line: str, *, code: int = 0) -> str:
    """Runs a command as a script does, and returns all its output on one line."""
    words = [os.environ["PAWL_BINARY"], *shlex.split(line)[1:]]
    done = subprocess.run(words, capture_output=True, text=True, timeout=DEADLINE, check=False)
    assert done.returncode == code, done.stderr
    return " ".join((done.stdout + done.stderr).split())


def in_terminal(line: str, answer: str) -> str:
    keys, screen = pty.openpty()
    os.write(keys, answer.encode())
    words, output = [os.environ["PAWL_BINARY"], *shlex.split(line)[1:]], b""
    with subprocess.Popen(words, stdin=screen, stdout=screen, stderr=screen):
        os.close(screen)
        with contextlib.suppress(OSError):  # A terminal reports its end as an error.
            while chunk := os.read(keys, 4096):
                output += chunk
    os.close(keys)
    return " ".join(output.decode().split())


def advised(text: str) -> list[str]:
    return re.findall(r"`(pawl (?:execution|task) [^`]+)`", text)


def failed(client: pawl.Client, function: Any, cause: str, *usage: int) -> pawl.Execution[None]:
    """Returns an execution that has failed, and removes the cause."""
    broken.add(cause)
    run = client.start(function)
    for amount in usage:
        run.signal("usage", amount)
    with pytest.raises(pawl.ExecutionFailed):
        run.result(DEADLINE)
    broken.clear()
    return run


def parked_child(client: pawl.Client) -> tuple[pawl.Execution[None], str]:
    broken.add("quote")
    run = client.start(purchase)
    eventually(lambda: "which is parked" in cli(f"pawl execution why {run.id}"))
    broken.clear()
    return run, re.findall(r"--execution (\S+)", cli(f"pawl execution why {run.id}"))[0]


@pytest.mark.parametrize("command", ["retry {}", "retry {} --dry-run", "rerun {} --from advice_mail", "why {}"])
def test_the_advice_after_a_refund_keeps_the_messages(client: pawl.Client, command: str) -> None:
    run = failed(client, metered, "mail", 300, 450)
    text = cli("pawl execution " + command.format(run.id), code=0 if command.startswith("why") else REFUSED)
    cli(advised(text)[0])
    run.result(DEADLINE)
    assert balances() == {"customer": 850}


def test_a_bulk_retry_names_the_repair_of_each_execution(client: pawl.Client) -> None:
    run = failed(client, metered, "mail", 300, 450)
    cli(advised(client.bulk("retry", [run.id])[run.id].message)[0])
    run.result(DEADLINE)
    assert balances() == {"customer": 850}


def test_a_refused_retry_of_a_step_says_what_was_undone(client: pawl.Client) -> None:
    run = failed(client, salaries, "eve")
    text = cli(f"pawl execution retry {run.id} --step advice_charge", code=REFUSED)
    assert 'undone calls are "advice_charge" (' in text
    cli(advised(text)[0])
    run.result(DEADLINE)
    assert balances() == {"employer": 900, "ann": 300, "bob": 300, "eve": 300}


def test_a_person_is_asked_before_messages_are_lost(client: pawl.Client) -> None:
    run = failed(client, metered, "mail", 300, 450)
    text = in_terminal(f"pawl execution restart {run.id}", "n\n")
    assert text.count("loses 2 acknowledged signals") == 1 and "nothing was changed" in text
    cli(advised(text)[0])
    run.result(DEADLINE)
    assert balances() == {"customer": 850}


@pytest.mark.parametrize("sender", ["cli", "rest", "sdk", "bulk"])
def test_a_script_is_warned_of_lost_messages(
    client: pawl.Client, cluster: Cluster, caplog: pytest.LogCaptureFixture, sender: str
) -> None:
    run = failed(client, metered, "mail", 300, 450)
    if sender == "cli":
        text = cli(f"pawl execution restart {run.id}")
    elif sender == "rest":
        with urllib.request.urlopen(f"http://{cluster.address}/api/workflow/{run.id}/restart", b"") as response:
            text = response.headers["Warning"]
    else:
        assert not (run.restart() if sender == "sdk" else client.bulk("restart", [run.id]))
        text = caplog.text
    assert text.count("loses 2 acknowledged signals") == 1
    run.terminate()


def test_the_advice_for_a_running_child_refunds_nothing(client: pawl.Client) -> None:
    run, child = parked_child(client)
    text = cli(f"pawl execution rerun {child} --from advice_quote", code=REFUSED)
    assert "terminate" not in text
    cli(advised(text)[0])
    run.result(DEADLINE)
    assert sorted(ledger.values()) == [("buyer", 500), ("carrier", 40)]


def test_a_supplied_result_of_the_wrong_type_can_be_corrected(client: pawl.Client) -> None:
    run, child = parked_child(client)
    cli(f"""pawl task parked complete --execution {child} --result '{{"result": "ten"}}'""")
    eventually(lambda: "An operator supplied" in cli(f"pawl execution why {child}"))
    for command in advised(cli(f"pawl execution why {child}"))[:3]:
        cli(command.replace("JSON", """'{"result": 10}'"""))
    run.result(DEADLINE)
    assert sorted(ledger.values()) == [("buyer", 500), ("carrier", 10)]


@pytest.mark.parametrize("sender", ["cli", "rest", "sdk"])
def test_a_rerun_can_repeat_all_later_calls(client: pawl.Client, cluster: Cluster, sender: str) -> None:
    run = failed(client, basket, "prices")
    rerun = f"pawl execution rerun {run.id} --from advice_price"
    assert "keeps the results of 2 later calls" in in_terminal(rerun, "n\n")
    if sender == "cli":
        cli(rerun + " --all-later")
    elif sender == "rest":
        body = json.dumps({"reRunFromTaskId": next(task.id for task in run.tasks() if task.ref == "advice_price")})
        url = f"http://{cluster.address}/api/workflow/{run.id}/rerun?allLater=true"
        urllib.request.urlopen(urllib.request.Request(url, body.encode(), {"Content-Type": "application/json"})).close()
    else:
        run.rerun(from_task="advice_price", all_later=True)
    run.result(DEADLINE)
    assert balances() == {"buyer": 300}
