import subprocess
import unittest

from conductor.client.configuration.configuration import Configuration
from conductor.client.http.models import StartWorkflowRequest
from conductor.client.orkes_clients import OrkesClients

from worker import new_handler


class CheckoutTest(unittest.TestCase):
    def test_order_is_charged_shipped_and_closed(self) -> None:
        subprocess.run(["pawl", "definition", "apply", "checkout.json"], check=True)
        handler = new_handler()
        handler.start_processes()
        self.addCleanup(handler.stop_processes)

        clients = OrkesClients(Configuration())
        workflows, tasks = clients.get_workflow_client(), clients.get_task_client()
        start = StartWorkflowRequest("checkout", 1, input={"order": "A1", "returnWithin": "14 days"})
        run = workflows.execute_workflow(start, wait_until_task_ref="charge", wait_for_seconds=60)
        tasks.update_task_sync(run.workflow_id, "shipped", "COMPLETED", {"parcel": "P7"})
        done = tasks.update_task_sync(run.workflow_id, "returns", "COMPLETED", {})  # ends the timer early

        self.assertEqual(done.status, "COMPLETED")
        self.assertEqual(done.output, {"payment": "paid-A1", "parcel": "P7"})
