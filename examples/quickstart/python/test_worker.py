import json
import subprocess
import threading
import unittest

from worker import call, charge, work


class CheckoutTest(unittest.TestCase):
    def test_order_is_charged_shipped_and_closed(self) -> None:
        subprocess.run(["pawl", "definition", "apply", "checkout.json"], check=True)
        threading.Thread(target=work, args=("charge", charge), daemon=True).start()

        start = "/workflow/execute/checkout/1?waitUntilTaskRef=charge&waitForSeconds=60"
        run = json.loads(call(start, {"input": {"order": "A1", "returnWithin": "14 days"}}))
        tasks = f"/tasks/{run['workflowId']}"
        call(f"{tasks}/shipped/COMPLETED", {"parcel": "P7"})
        done = json.loads(call(f"{tasks}/returns/COMPLETED/sync", {}))  # ends the timer early

        self.assertEqual(done["status"], "COMPLETED")
        self.assertEqual(done["output"], {"payment": "paid-A1", "parcel": "P7"})
