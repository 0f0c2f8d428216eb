"""A WSGI application whose master process uses a client and runs a worker before it forks."""

import json
import os

import pawl


@pawl.step
def fork_tax(total: int) -> list[int]:
    return [total // 5, os.getpid()]


@pawl.function
def fork_order(total: int) -> list[int]:
    return fork_tax(total)


pawl.Worker().start()
assert fork_order.run(5) == [1, os.getpid()]


def app(environ, start_response):
    total = int(environ["PATH_INFO"][1:])
    results = [*fork_order.run(total), *fork_order.start(total).result(), os.getpid()]
    start_response("200 OK", [("Content-Type", "application/json")])
    return [json.dumps(results).encode()]
