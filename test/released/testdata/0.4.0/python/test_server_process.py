"""Scripts of 0.4.0 that start and stop a node."""

import os
import signal
import subprocess
from contextlib import contextmanager


@contextmanager
def node(*flags, **variables):
    """Starts a node, and yields its process and its log up to the moment at which it has a leader or has exited."""
    command = [
        os.environ["PAWL_BINARY"],
        "server",
        "--expect=1",
        "--listen=127.0.0.1:0",
        "--peer-listen=127.0.0.1:0",
        *flags,
    ]
    environment = {**os.environ, **variables}
    with subprocess.Popen(
        command, env=environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
    ) as process:
        try:
            log = ""
            for line in process.stdout:
                log += line
                if "msg=leading" in line:
                    break
            yield process, log
        finally:
            process.kill()


def test_an_empty_data_variable_runs_a_node_in_memory():
    """settings.md: without a data directory, "all data is kept in memory and lost on exit"."""
    with node(PAWL_DATA="") as (_, log):
        assert "msg=leading" in log, f"the node did not start: {log}"


def test_sighup_stops_a_node(tmp_path):
    with node("--data", str(tmp_path)) as (process, log):
        assert "msg=leading" in log, log
        process.send_signal(signal.SIGHUP)
        process.terminate()
        assert process.wait(60) == -signal.SIGHUP, "the node ignored SIGHUP"
