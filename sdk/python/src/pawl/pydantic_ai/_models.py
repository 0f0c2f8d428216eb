"""Wrappers of the application's models."""

from collections.abc import AsyncGenerator, AsyncIterator
from contextlib import asynccontextmanager
from typing import Any, Self, cast

from pydantic_ai.exceptions import ModelConnectionError
from pydantic_ai.messages import ModelResponseStreamEvent
from pydantic_ai.models import Model, StreamedResponse
from pydantic_ai.models.wrapper import WrapperModel

from pawl.pydantic_ai._stream import StepStream


class SharedModel(WrapperModel):
    """A model that a run neither opens nor closes, because its connections belong to the worker's event loop."""

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        return None


class StepModel(WrapperModel):
    """Copies the events of a streamed response to the step's stream."""

    def __init__(self, model: Model, stream: StepStream) -> None:
        super().__init__(model)
        self._stream = stream

    @asynccontextmanager
    async def request_stream(self, *args: Any, **kwargs: Any) -> AsyncGenerator[StreamedResponse]:
        async with self.wrapped.request_stream(*args, **kwargs) as response:
            yield cast(StreamedResponse, _EmittingResponse(response, self._stream))


class _EmittingResponse:
    def __init__(self, response: StreamedResponse, stream: StepStream) -> None:
        vars(self)["_stream"] = stream
        vars(self)["_response"] = response

    def __getattr__(self, name: str) -> Any:
        return getattr(self._response, name)

    def __setattr__(self, name: str, value: Any) -> None:
        setattr(self._response, name, value)

    async def __aiter__(self) -> AsyncIterator[ModelResponseStreamEvent]:
        async for event in self._response:
            await self._stream.add(event)
            yield event
        if self._is_truncated():
            raise ModelConnectionError(self._response.model_name, "the stream ended without a finish reason or usage")

    def _is_truncated(self) -> bool:
        """Detects a Chat Completions stream that a proxy has closed early. The framework would accept it."""
        if not any(base.__name__ == "OpenAIStreamedResponse" for base in type(self._response).__mro__):
            return False  # The class is not imported, because the OpenAI client is an optional dependency.
        response = self._response.get()
        has_ending = {"finish_reason", "refusal"} & (response.provider_details or {}).keys()
        return not (has_ending or response.usage.total_tokens or self._response.cancelled)
