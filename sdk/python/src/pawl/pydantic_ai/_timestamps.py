"""Makes the timestamps of a message history deterministic. The framework reads the system clock in every replay."""

from datetime import datetime

from pydantic_ai.messages import ModelMessage, ModelRequest, ModelResponse


def stamp_requests(messages: list[ModelMessage], run_id: str | None, start: datetime) -> None:
    """Sets each request of a run to the recorded time of the preceding response, or to the start of the run."""
    time = start
    for message in messages:
        if message.run_id != run_id:
            continue
        if isinstance(message, ModelResponse):
            time = max(time, message.timestamp.astimezone(start.tzinfo))
        elif isinstance(message, ModelRequest):
            for item in (message, *message.parts):
                if hasattr(item, "timestamp"):
                    item.timestamp = time
