"""The worker of the workflow in checkout.json."""

from conductor.client.automator.task_handler import TaskHandler
from conductor.client.configuration.configuration import Configuration
from conductor.client.context.task_context import get_task_context
from conductor.client.worker.worker import Worker


def charge(order: str) -> dict[str, str]:
    if get_task_context().get_retry_count() == 0:  # so that there is a retry to see
        raise TimeoutError("the bank does not answer")
    return {"payment": "paid-" + order}


def new_handler() -> TaskHandler:
    return TaskHandler([Worker("charge", charge)], Configuration())  # CONDUCTOR_SERVER_URL


if __name__ == "__main__":
    with new_handler() as handler:
        handler.start_processes()
        handler.join_processes()
