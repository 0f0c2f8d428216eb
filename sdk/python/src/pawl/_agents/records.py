"""Builds and checks the records of model calls and tool calls."""

import hashlib
import json
import re
from collections.abc import Callable, Iterable
from decimal import Decimal
from typing import Any

from pawl._agents.steps import AgentSteps, Record
from pawl._calls import invocation_of
from pawl._context import NEEDS_IN_FUNCTION, inside_function_tool
from pawl._errors import DefectAfterEffect, Terminal
from pawl._payload import MASKED_KEY, MASKED_VALUE, MAX_PAYLOAD, decoder_of, digest_value, encode, to_json
from pawl._replay.future import enter, invoke
from pawl._replay.records import COMPLETED, OPEN, STEP, Call

_CODE_BLOCK = re.compile(r"(.*?```\w*\s*)(\{.*\})(\s*```.*)", re.DOTALL)
_MARKDOWN = "$markdown"  # the text before a JSON object, the object, and the text after it
_MAX_LEVELS = 127  # A payload has at most 128 levels, and a step's output wraps its result.


def prompt_hash(user_messages: Iterable[str]) -> str:
    """Distinguishes the model calls of parallel runs. Store it under MASKED_KEY, because it reveals short secrets."""
    salt = invocation_of("an agent")[1].execution_id
    return hashlib.sha256(json.dumps([salt, *user_messages]).encode()).hexdigest()[:5]


def parse_object(text: Any) -> Any:
    """Converts JSON text to an object, so that maskedFields applies to it. Any other text is masked completely."""
    if not isinstance(text, str) or not text.strip():
        return text
    try:
        to_json(value := json.loads(text, parse_float=_exact_float)).encode()
    except (TypeError, ValueError, ArithmeticError, RecursionError):
        return {MASKED_KEY: text}
    return value if isinstance(value, dict) and value.keys().isdisjoint((MASKED_KEY, _MARKDOWN)) else {MASKED_KEY: text}


def parse_output(text: str) -> Any:
    """Applies parse_object to structured output, which may be in a Markdown code block. Prose stays unchanged."""
    if text.lstrip().startswith("{"):
        return parse_object(text)
    match = _CODE_BLOCK.fullmatch(text)
    return {_MARKDOWN: [match[1], parse_object(match[2]), match[3]]} if match else text


def _exact_float(digits: str) -> float:
    if Decimal(repr(value := float(digits))) != Decimal(digits):
        raise ValueError("a float would lose digits")
    return value


def format_object(value: Any) -> Any:
    """Reverses parse_object and parse_output."""
    if not isinstance(value, dict):
        return value
    if value.keys() == {MASKED_KEY}:
        return value[MASKED_KEY]
    if value.keys() == {_MARKDOWN}:
        return "".join(map(format_object, value[_MARKDOWN]))
    return json.dumps(value, ensure_ascii=False, separators=(",", ":"))


def text_record(output: Any, arrays: bool) -> Record:
    """Stores JSON text, such as an MCP result, as objects. A masked copy preserves any whitespace for the model."""

    def parse(text: Any) -> Any:
        if arrays and isinstance(text, str) and text.lstrip().startswith("[") and "{" in text:
            return parse_object(f'{{"items":{text}}}').get("items", text)
        return value if isinstance(value := parse_object(text), dict) and MASKED_KEY not in value else text

    if (parsed := _map_text(output, parse)) == output:
        return {"output": output}
    original = {} if _map_text(parsed, format_object) == output else {MASKED_KEY: {"output": output}}
    record = {"output": parsed, "jsonText": True, **original}
    return record if _fits(record) else masked_record(output)


def masked_record(output: Any) -> Record:
    """Stores a result that only the model sees. With jsonText, Pawl 0.4 also reads the masked copy."""
    return {"output": json.loads(MASKED_VALUE), "jsonText": True, MASKED_KEY: {"output": output}}


def _fits(record: Record) -> bool:
    """Reports whether a parsed result and its copy are within the limits of a payload."""
    level: list[Any] = [record]
    for _ in range(_MAX_LEVELS):
        containers = [item.values() if isinstance(item, dict) else item for item in level]
        if not (level := [item for items in containers for item in items if isinstance(item, dict | list)]):
            text = json.dumps(record, ensure_ascii=False, separators=(",", ":"), default=str)
            return len(text.encode(errors="replace")) <= MAX_PAYLOAD
    return False


def recorded_text(record: Record) -> Any:
    """Reverses text_record."""
    if not record.get("jsonText"):
        return record["output"]
    original = record.get(MASKED_KEY)  # A recording has a placeholder instead.
    return original["output"] if isinstance(original, dict) else _map_text(record["output"], format_object)


def _map_text(output: Any, convert: Callable[[Any], Any]) -> Any:
    """Converts a result, or the text in each of its content parts."""
    if isinstance(output, list):
        return [_map_text(item, convert) for item in output]
    if isinstance(output, dict) and output.get("type") == "text" and "text" in output:
        return {**output, "text": convert(output["text"])}
    return convert(output)


def tool_record(tool: str, build: Callable[[], Record]) -> Record:
    """Returns the record of a finished tool as plain JSON. Errors are terminal, because a retry repeats the effect."""
    try:
        record: Record = json.loads(to_json(build()).encode())
    except Exception as error:  # A serializer may raise anything, and its message may quote the result.
        if isinstance(error, Terminal) and error.type == "InvalidContext":
            raise
        problem = (
            f"the tool {tool} has run, but its result cannot be stored ({type(error.__cause__ or error).__name__})"
        )
        raise DefectAfterEffect(
            f"{problem}; return JSON data, a dataclass or a Pydantic model", type="PayloadError"
        ) from None
    return record


def as_tool_record(tool: str, result: Any) -> Record:
    """Returns the record of a tool step. An operator, a mock or a rerun may have supplied the plain return value.

    A classic function stalls on such a value.
    """
    if isinstance(result, dict) and not result.keys().isdisjoint(("output", "modelError", "error", "kind")):
        return result
    if not (branch := enter("an agent")).machine.forward_only:
        reason = f'the result of the tool {tool} must have the form {{"output": VALUE}}'
        branch.machine.abort(branch, f"{reason}; fix the mock, or terminate the execution and rerun it")
    return {"output": result}


def check_skipped_tools(steps: AgentSteps, inputs: Iterable[Record]) -> None:
    """Stalls the function if it skips a recorded tool call. Otherwise the model would get an error for finished work.

    The inputs are those of tool calls that the framework will not make later.
    """
    branch = enter("an agent")
    if not (unused := branch.machine.matcher.unused_effects()):
        return
    names = {digest_value(input, encode(input)): input["name"] for input in inputs}
    for record in unused:
        if record.name == steps.model.name:  # A provider may reuse the call id in a later turn.
            return
        if record.digest in names:
            reason = f"the agent no longer accepts the recorded call {record.ref}"
            advice = f"restore the tool {names[record.digest]} and its parameters until this execution has finished"
            branch.machine.abort(branch, f"{reason}; {advice}", mismatch=True)


def has_finished_step(input: Record) -> bool:
    """Reports whether a tool call has run as a step. It keeps that result if the tool is now function code."""
    return _finished_step(input) is not None


async def replay_step(input: Record) -> Record:
    """Returns the result of a tool call for which has_finished_step is true, or raises its error."""
    call = _finished_step(input)
    assert call is not None
    record: Record = await invoke(call, decoder_of(Any))
    return record


def _finished_step(input: Record) -> Call | None:
    digest = digest_value(input, text := encode(input))
    record = next((r for r in enter("an agent").machine.matcher.unused_effects() if r.digest == digest), None)
    if record is None or record.outcome == OPEN or (record.outcome != COMPLETED and NEEDS_IN_FUNCTION in record.output):
        return None
    return Call(STEP, record.name, text, digest)


async def start_function_tool(steps: AgentSteps, input: Record) -> None:
    """Prepares the call of an in_function tool. The caller must be inside tool_scope."""
    await _consume_refused_step(steps, input)
    inside_function_tool.set(True)


async def _consume_refused_step(steps: AgentSteps, input: Record) -> None:
    """Resumes a function that stalled because this tool lacked pawl.in_function, by using its failed step's record."""
    branch, text = enter("an agent"), encode(input)
    machine, digest = branch.machine, digest_value(input, text)
    record = next((record for record in machine.matcher.unused_effects() if record.digest == digest), None)
    if record is not None and record.outcome != COMPLETED and NEEDS_IN_FUNCTION in record.output:
        await machine.wait(branch, machine.call(branch, Call(STEP, record.name, text, digest)))
    else:
        check_skipped_tools(steps, [input])
