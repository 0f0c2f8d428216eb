"""The worker of the workflow in checkout.json."""

import json
import logging
import os
import time
from collections.abc import Callable
from http.client import HTTPException
from typing import Any
from urllib.request import Request, urlopen

Json = dict[str, Any]
NODE = os.environ.get("PAWL_ADDR", "127.0.0.1:8080").split(",")[0]


def charge(task: Json) -> Json:
    if task["retryCount"] == 0:  # so that there is a retry to see
        raise TimeoutError("the bank does not answer")
    return {"payment": "paid-" + task["inputData"]["order"]}


def call(path: str, body: Json | None = None) -> bytes:
    """Sends a GET to the REST API, or a POST if there is a body."""
    data = None if body is None else json.dumps(body).encode()
    request = Request(f"http://{NODE}/api{path}", data, {"Content-Type": "application/json"})
    with urlopen(request, timeout=70) as response:
        return bytes(response.read())


def attempt(handler: Callable[[Json], Json], task: Json) -> Json:
    ids = {key: task[key] for key in ("workflowInstanceId", "taskId", "lease")}
    try:
        return ids | {"status": "COMPLETED", "outputData": handler(task)}
    except Exception as error:
        logging.warning("task %s failed: %r", task["taskId"], error)
        return ids | {"status": "FAILED", "reasonForIncompletion": repr(error)}


def work(task_type: str, handler: Callable[[Json], Json]) -> None:
    logging.info("working on %s at %s", task_type, NODE)
    while True:
        try:
            for task in json.loads(call(f"/tasks/poll/batch/{task_type}?timeout=5000")):
                call("/tasks", attempt(handler, task))
        except (OSError, HTTPException) as error:
            logging.warning("%s: %s; trying again", NODE, error)
            time.sleep(2)


if __name__ == "__main__":
    logging.basicConfig(level=logging.INFO)
    work("charge", charge)
