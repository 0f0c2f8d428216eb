"""Request validation. The suite in test/serverless runs the handlers under real runtimes."""

import asyncio
import base64
import hmac
import json
import time
from types import SimpleNamespace

import pytest

import pawl

WAKE = b'{"type":"pawl.wake","build":"shop/1"}'


@pytest.mark.parametrize(
    ("secret", "key", "body", "age", "status", "error"),
    [
        ("", b"", WAKE, 0, 500, "has no secret"),
        ("whsec_", b"", WAKE, 0, 401, "signature is invalid"),
        ("key", b"other", WAKE, 0, 401, "signature is invalid"),
        ("key", b"key", WAKE, 3600, 401, "has expired"),
        ("key", b"key", b"[]", 0, 400, "not a wake request"),
        ("key", b"key", WAKE.replace(b"1", b"2"), 0, 409, "another build"),
        ("whsec_a2V5", b"key", WAKE, 0, 500, "lower step_budget"),
    ],
)
def test_a_handler_explains_why_it_starts_no_worker(secret, key, body, age, status, error):
    timestamp = str(int(time.time()) - age)
    signature = base64.b64encode(hmac.digest(key, f"id.{timestamp}.".encode() + body, "sha256")).decode()
    headers = {"Webhook-Id": "id", "Webhook-Timestamp": timestamp, "Webhook-Signature": f"v1,old v1,{signature}"}
    event = {"headers": headers, "body": base64.b64encode(body).decode(), "isBase64Encoded": True}
    handler = pawl.lambda_handler(secret=secret, build="shop/1", step_budget=60)
    response = handler(event, SimpleNamespace(get_remaining_time_in_millis=lambda: 3000))
    assert response["statusCode"] == status
    assert error in json.loads(response["body"])["error"]


def test_a_handler_refuses_a_name_without_an_id() -> None:
    timestamp = str(int(time.time()))
    signature = base64.b64encode(hmac.digest(b"key", f"id.{timestamp}.".encode() + WAKE, "sha256")).decode()
    headers = {"Webhook-Id": "id", "Webhook-Timestamp": timestamp, "Webhook-Signature": f"v1,{signature}"}
    handler = pawl.lambda_handler(secret="key", build="shop")
    response = handler({"headers": headers, "body": WAKE.decode()}, SimpleNamespace(get_remaining_time_in_millis=int))
    assert response["statusCode"] == 500
    assert "needs a build with an id, but has 'shop'" in json.loads(response["body"])["error"]


def test_both_handlers_accept_an_unsigned_head_request():
    for event in ({"requestContext": {"http": {"method": "HEAD"}}}, {"httpMethod": "HEAD"}):
        assert pawl.lambda_handler(secret="key")(event, None) == {"statusCode": 200, "body": ""}
    sent = asyncio.Queue()
    app = pawl.asgi_handler(max_duration=60, secret="key")
    asyncio.run(app({"type": "http", "method": "HEAD"}, None, sent.put))
    assert sent.get_nowait()["status"] == 200
    assert sent.get_nowait()["body"] == b""
