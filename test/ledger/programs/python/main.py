"""Serves the programs of the ledger test with the Python SDK."""

import json
import os
import sys
from collections import defaultdict
from contextlib import ExitStack

from account import declare_accounts
from backlog import declare_inboxes
from interpreter import REFUND, STEPS, link
from purse import purse_releases

import pawl


def host() -> None:
    """Executes the deployments from standard input, and acknowledges each on file descriptor 3."""
    programs = purse_releases() | {"inbox": declare_inboxes(), "account": declare_accounts()}
    steps = STEPS["pay"], STEPS["book"], STEPS["pay_inline"], STEPS["book_inline"], STEPS["book"].compensation, REFUND
    running: dict[str, ExitStack] = defaultdict(ExitStack)
    for deployment in map(json.loads, sys.stdin):
        domain = deployment["domain"]
        running[domain].close()
        for config in deployment["workers"] or ():
            options = {"domain": domain, "eager_replay": config["eager"], "keep_time": 0 if config["eager"] else 0.1}
            running[domain].enter_context(pawl.Worker(*steps, *programs[config["serves"]], **options))
        os.write(3, f"{domain}\n".encode())


if "LEDGER_HOST" in os.environ:
    host()
elif os.getenv("LEDGER_PROGRAM") == "foreign":

    @pawl.function
    def foreign() -> None:
        """Makes this worker a separate program. A worker without functions may run any step."""

    pawl.serve(foreign, link, REFUND, STEPS["book"].compensation, *STEPS.values(), concurrency=1000)
else:
    EAGER = os.environ["LEDGER_EAGER"] == "true"
    pawl.serve(concurrency=1000, lease_time=6, eager_replay=EAGER, keep_time=0 if EAGER else 0.1)
