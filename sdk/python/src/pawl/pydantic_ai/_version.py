"""Checks the installed framework. The package imports this module before its other modules."""

import sys

from pawl._agents.versions import require

DISTRIBUTION, TESTED = "pydantic-ai-slim", "2.84.0"

_NAMES = {
    "pydantic_ai:": "AbstractConcurrencyLimiter Agent.iter Agent.using_thread_executor RunContext.root_capability",
    "pydantic_ai.capabilities:": "CapabilityOrdering CombinedCapability Hooks ProcessEventStream WrapperCapability",
    "pydantic_ai.capabilities:AbstractCapability.": (
        "get_default_conversation_id get_default_run_id get_run_clock get_wrapper_model handle_deferred_tool_calls "
        "has_wrap_run_event_stream wrap_output_process wrap_run wrap_tool_execute "
        "before_tool_validate after_tool_validate"
    ),
    "pydantic_ai.durable_exec:": (
        "JSON_CODEC BaseDurabilityCapability.get_durable_operation_backend DurabilityEngineSpec.thread_wakeable_loop "
        "DurableOperation DurableOperationBackend.config_for_tool JournalOperationNamer ModelRequestId "
        "ModelRequestParams ParameterTransports.dynamic_get_tools ToolsetCallToolId conversation_id_from_run_id "
        "durable_unit_scope is_non_retryable replay_scope"
    ),
    "pydantic_ai.exceptions:": "ModelConnectionError ModelHTTPError.for_category",
}
_OPTIONAL_NAMES = ("pydantic_ai.mcp:MCPToolset.direct_call_tool", "pydantic_ai.models.openai:OpenAIStreamedResponse")


def check_optional_modules() -> None:
    """Checks the modules with optional dependencies that the application has imported so far."""
    require(DISTRIBUTION, TESTED, (name for name in _OPTIONAL_NAMES if name.partition(":")[0] in sys.modules))


require(DISTRIBUTION, TESTED, (prefix + name for prefix, names in _NAMES.items() for name in names.split()))
check_optional_modules()
