"""Adds the request settings that depend on the real model. The framework sees only Pawl's wrapper, so it omits them."""

import asyncio
import contextvars
import copy
import hashlib
from dataclasses import replace
from typing import Any

import agents
from agents import Model, ModelSettings
from agents.models import get_default_model_settings
from agents.run import AgentRunner
from openai import AsyncOpenAI
from openai.types.responses import ResponseOutputMessage, ResponseOutputText

from pawl._agents.steps import Record
from pawl._calls import invocation_of

_CACHE_KEY = "prompt_cache_key"
_OPENAI_URLS = ("https://api.openai.com/", "wss://api.openai.com/")  # Other endpoints may reject a cache key.

current_cache_key: contextvars.ContextVar[str] = contextvars.ContextVar("pawl.prompt_cache_key", default="")


def cache_key(options: Record) -> str:
    """Returns the framework's prompt cache key for a run's options. The execution id replaces its random fallback."""
    groups = {
        "conversation": options.get("conversation_id"),
        "session": getattr(options["session"], "session_id", None),
        "group": options["run_config"].group_id,
    }
    named = ((kind, value.strip()) for kind, value in groups.items() if isinstance(value, str) and value.strip())
    kind, value = next(named, ("run", invocation_of("DurableRunner")[1].execution_id))
    return f"agents-sdk:{kind}:{hashlib.sha256(value.encode()).hexdigest()[:32]}"


def with_cache_key(settings: ModelSettings, model: Model, key: str) -> ModelSettings:
    """Adds the key to a request for OpenAI's own API, unless the application has set one."""
    extras: list[Any] = [settings.extra_args, settings.extra_body]
    if not key or not _calls_openai(model) or any(_CACHE_KEY in (extra or ()) for extra in extras):
        return settings
    return replace(settings, extra_args={**(settings.extra_args or {}), _CACHE_KEY: key})


def _calls_openai(model: Model) -> bool:
    if not isinstance(model, agents.OpenAIResponsesModel | agents.OpenAIChatCompletionsModel):
        return False
    websocket = isinstance(model, agents.OpenAIResponsesWSModel)
    clients = (item for item in vars(model).values() if isinstance(item, AsyncOpenAI))  # There is no accessor.
    return any(f"{(websocket and c.websocket_base_url) or c.base_url}/".startswith(_OPENAI_URLS) for c in clients)


async def without_conflicting_defaults(settings: ModelSettings, model: Model, options: Record) -> ModelSettings:
    """Removes the default settings that the framework would omit for this model and request.

    The framework has no public method for its rules, so a dry run applies them. That run sends no request.
    """
    defaults = model.get_default_model_settings() or get_default_model_settings()
    candidates = [name for name in ("reasoning", "verbosity") if getattr(defaults, name) is not None]
    candidates = [name for name in candidates if getattr(settings, name) == getattr(defaults, name)]
    if not candidates:
        return settings
    provider = _DryRunProvider(model)
    tools: list[agents.Tool] = [agents.WebSearchTool()] if options["tools"] or options["handoffs"] else []
    agent = agents.Agent[None]("dry run", tools=tools, prompt=options["prompt"])
    extras = ModelSettings(extra_args=settings.extra_args, extra_body=settings.extra_body)
    config = agents.RunConfig(model_provider=provider, model_settings=extras, tracing_disabled=True)
    await asyncio.create_task(AgentRunner().run(agent, "", run_config=config), context=contextvars.Context())
    omitted: Record = {name: None for name in candidates if getattr(provider.settings, name) is None}
    return replace(settings, **omitted)


class _DryRunProvider(agents.ModelProvider):
    """Provides a copy of a model that stores the request's settings instead of sending the request."""

    def __init__(self, model: Model) -> None:
        self.settings, self._model = ModelSettings(), copy.copy(model)
        vars(self._model)["get_response"] = self._respond

    def get_model(self, model_name: str | None) -> Model:
        return self._model

    async def _respond(self, *, model_settings: ModelSettings, **_: Any) -> agents.ModelResponse:
        self.settings = model_settings
        text = ResponseOutputText(type="output_text", text="done", annotations=[])
        message = ResponseOutputMessage(id="", type="message", role="assistant", status="completed", content=[text])
        return agents.ModelResponse([message], agents.Usage(), None)
