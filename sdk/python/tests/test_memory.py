import json
import os
import subprocess

from support import Cluster, python


def test_memory_does_not_grow_with_the_number_of_executions():
    count = int(os.environ.get("PAWL_LEAK_EXECUTIONS", "3000"))
    with Cluster(nodes=1) as cluster, python(cluster.address, "leak.py", str(count), stdout=subprocess.PIPE) as worker:
        early, late = json.load(worker.stdout)
    print(early, late)
    # One leaked object for each execution would exceed this. The number of idle threads varies.
    assert late["blocks"] - early["blocks"] < 2500
    assert late["peak"] < 1.1 * early["peak"]
