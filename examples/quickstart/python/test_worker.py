from worker import calculate_tax, process_order


def test_order_survives_a_crash(pawl_sandbox):
    pawl_sandbox.crash_after(calculate_tax)
    order = process_order.start(100)
    order.signal("fulfilled", {"id": "P7"})
    assert order.result() == {"tax": 20, "parcel": {"id": "P7"}}
