"""Hosts the Python workers of the ledger family releases. test/ledger/releases/README.md specifies the protocol."""

import json
import sys
from contextlib import ExitStack
from threading import Thread

from program import Program

import pawl


def main() -> None:
    running: dict[str, ExitStack] = {}
    for command in map(json.loads, sys.stdin):
        name = command["worker"]
        if "release" not in command:
            Thread(target=running.pop(name).close).start()
            continue
        stack = running[name] = ExitStack()
        client = stack.enter_context(pawl.Client(command["address"]))
        declarations = Program(command["bank"], **command["release"]).declare()
        # The test limits the wait for a shutdown, so the drain timeout must not expire first.
        options = {"name": name, "build": command["build"], "keep_time": 0, "drain_timeout": 3600}
        stack.enter_context(pawl.Worker(*declarations, client=client, **options))


main()
