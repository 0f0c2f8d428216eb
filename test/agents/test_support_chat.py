"""Uses the example through its web server, as the chat page does."""

import json
import re
import threading
import urllib.request
from pathlib import Path

import pytest
from harness import DEADLINE, model
from scripted_model import support_script

# isort: split
import chat  # It reads the MODEL_URL that harness has set.

import web


@pytest.fixture(scope="module")
def chats(sandbox):
    sandbox.serve()
    sandbox.client.apply(Path(chat.__file__).with_name("policies.yaml"))
    with web.chat_server(0) as server:
        threading.Thread(target=server.serve_forever).start()
        yield f"http://127.0.0.1:{server.server_port}/chats"
        server.shutdown()


def post(url, key, text):
    request = urllib.request.Request(url, text.encode(), {"Idempotency-Key": key})
    with urllib.request.urlopen(request, timeout=DEADLINE) as response:
        return response.read().decode()


def send(tenant, key, text):
    return chat.say.to(key=key, start={"tenant": tenant}).start(text)


def test_the_page_gets_tokens_and_the_history_survives_a_continuation(chats, monkeypatch):
    monkeypatch.setattr(chat, "MESSAGES_PER_RUN", 1)
    model.play(support_script)
    url = f"{chats}/acme/1"
    with urllib.request.urlopen(url, timeout=DEADLINE) as events:
        answer = post(url, "a", "Where is A-1?")
        deltas = (json.loads(line[5:])["delta"] for line in events if line.startswith(b"data:"))
        assert "".join(next(deltas) for _ in answer.split()) == answer
    assert "$42.00" in answer
    assert (post(url, "a", "Where is A-1?"), len(model.requests)) == (answer, 2)
    assert "$9.90" in post(url, "b", "And A-2?")
    assert len(model.tool_results()) == 2


@pytest.mark.parametrize(("decision", "answer", "payments"), [("approve", "is paid", 1), ("reject", "rejected", 0)])
def test_a_refund_waits_for_the_link(sandbox, chats, capsys, decision, answer, payments):
    model.play(support_script)
    request = send("acme", decision, "Please refund A-1")
    sandbox.advance(3600)
    email = capsys.readouterr().out
    assert "Refunded" not in email
    link = re.search(rf"\S+\?decision={decision}", email)[0]
    assert sandbox.post_callback(link, {"decision": decision}) == 204
    assert answer in request.result()
    assert capsys.readouterr().out.count("Refunded $42.00") == payments


def test_a_tenant_over_its_budget_waits_without_delaying_another(sandbox, chats):
    model.play(support_script)
    send("trial", "budget", "Hello " * 400).result()
    waiting, other = send("trial", "budget", "Hello"), send("acme", "other", "Hello")
    sandbox.advance()
    assert (waiting.info().status, other.info().status) == ("RUNNING", "COMPLETED")
    assert "support_tokens" in str(chat.support_chat.find("budget").why())
    assert "Ask me" in waiting.result()
