"""A worker whose step runs until the test writes a line to standard input."""

import logging
import sys

import pawl


@pawl.step
def drain_step() -> str:
    print("started", flush=True)
    return sys.stdin.readline().strip()


@pawl.function
def drain_function() -> str:
    logging.getLogger("shop").info("before the step")
    return drain_step()


pawl.serve(drain_timeout=60)
