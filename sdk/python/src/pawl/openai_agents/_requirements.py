"""Raises ImportError if the installed framework lacks a feature that the adapter needs."""

from pawl._agents.versions import require

DISTRIBUTION, TESTED = "openai-agents", "0.30.0"

# The names that the adapter overrides, and those that older versions lack.
_NAMES = {
    "agents": """
        Agent.as_tool Agent.get_all_tools Agent.get_mcp_tools
        FunctionTool.needs_approval FunctionTool.output_json_schema FunctionTool.timeout_behavior
        FunctionTool.timeout_error_function FunctionTool.timeout_seconds
        Handoff.on_invoke_handoff InputGuardrail.run InputGuardrail.run_in_parallel Model.get_default_model_settings
        ModelRefusalError ModelRetrySettings ModelSettings.include_usage ModelSettings.retry ModelTimeoutError
        ModelResponse.checkpoint_reason ModelResponse.end_turn ModelResponse.raw_usage ModelResponse.request_id
        RunConfig.call_model_input_filter RunConfig.input_queue RunConfig.sandbox
        RunResultStreaming.cancel RunResultStreaming.stream_events RunState.from_json RunState.get_interruptions
        SessionSettings ToolSearchTool ToolTimeoutError
        FunctionTool.qualified_name RunResultStreaming.run_loop_task ToolApprovalItem.qualified_name
    """,
    "agents.function_schema": "function_schema",
    "agents.mcp": "MCPUtil.invoke_mcp_tool",
    "agents.run": "AgentRunner get_default_agent_runner set_default_agent_runner",
    "agents.sandbox": "SandboxAgent",
    "agents.tool_context": "ToolContext.run_config",
}
require(DISTRIBUTION, TESTED, [f"{module}:{name}" for module, names in _NAMES.items() for name in names.split()])
