import pytest
from saga import book_trip

import pawl
from pawl.testing import Sandbox


def test_only_a_failed_trip_is_compensated_newest_first(pawl_sandbox: Sandbox) -> None:
    assert book_trip.run("Ada", "Oslo") == {"flight": "flight to Oslo", "hotel": "hotel in Oslo"}
    assert not list(pawl_sandbox.client.search_tasks("taskType = cancel_flight"))

    trip = book_trip.start("Mallory", "Oslo")
    with pytest.raises(pawl.ExecutionFailed, match="declined"):
        trip.result()
    assert [task.name for task in trip.tasks()][-2:] == ["cancel_hotel", "cancel_flight"]
