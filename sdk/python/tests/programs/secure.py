"""Runs inside a sandbox with TLS and access control."""

import os
import tempfile
from pathlib import Path

import pytest

import pawl


@pawl.function
def secure_function() -> str:
    return "ok"


with pawl.Worker():
    assert secure_function.run() == "ok"

del os.environ["SSL_CERT_FILE"]  # The sandbox also makes its CA a system CA.
host = os.environ["PAWL_ADDR"].removeprefix("https://")
with pytest.raises(pawl.Misconfigured, match="set PAWL_CA_FILE"):
    pawl.Client(f"https://{host}", ca_file="").schedules()
with pytest.raises(pawl.Unauthenticated):
    pawl.Client(token="").schedules()
with pytest.raises(pawl.Unauthenticated):
    pawl.Worker(client=pawl.Client(token="")).run()

with tempfile.TemporaryDirectory() as directory:
    token, file = os.environ.pop("PAWL_TOKEN"), Path(directory, "token")
    os.environ["PAWL_TOKEN_FILE"] = str(file)
    file.write_text("pawl_expired")
    client = pawl.Client()
    with pytest.raises(pawl.Unauthenticated):
        client.schedules()
    file.write_text(token + "\n")
    assert client.schedules() == []
