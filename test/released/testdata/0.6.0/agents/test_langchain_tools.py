"""LangChain tools of 0.6.0 whose results hide a field, or whose handlers get a validation error from their bodies."""

from dataclasses import dataclass
from typing import Any

import pytest
from langchain_core.language_models import BaseChatModel
from langchain_core.messages import AIMessage
from langchain_core.outputs import ChatGeneration, ChatResult
from langchain_core.tools import tool
from pydantic import BaseModel, Field, ValidationError

import pawl
from pawl.langchain import create_agent
from pawl.testing import Sandbox


class Echo(BaseChatModel):
    """Calls the tool that the prompt names, and returns its result."""

    @property
    def _llm_type(self) -> str:
        return "echo"

    def bind_tools(self, tools: Any, **options: Any) -> Any:
        return self

    def _generate(self, messages: Any, stop: Any = None, run_manager: Any = None, **options: Any) -> ChatResult:
        last = messages[-1]
        calls = [] if last.type == "tool" else [{"name": last.content, "args": {}, "id": "call"}]
        return ChatResult(generations=[ChatGeneration(message=AIMessage(last.content, tool_calls=calls))])


@dataclass
class Login:
    password: str

    def __repr__(self) -> str:
        return "Login(password=***)"


class Order(BaseModel):
    quantity: int = Field(gt=0)


@tool
def login() -> Login:
    """Returns a value that its repr hides."""
    return Login("hunter2")


@tool
def undeclared() -> str:
    """Validates an order."""
    return str(Order(quantity=0))


@tool
@pawl.raises(ValidationError)
def declared() -> str:
    """Validates an order."""
    return str(Order(quantity=0))


undeclared.handle_validation_error = declared.handle_validation_error = "invalid quantity"
agent = create_agent(Echo(), [login, undeclared, declared], name="clerk")


@pawl.durable
async def ask(name: str) -> str:
    return str((await agent.ainvoke({"messages": name}))["messages"][-1].content)


def test_a_result_does_not_store_what_its_repr_hides() -> None:
    with Sandbox() as sandbox:
        run = sandbox.start(ask, "login")
        assert run.result() == "Login(password=***)"
        assert "hunter2" not in repr([task.output for task in run.tasks()])


@pytest.mark.parametrize("name", ["undeclared", "declared"])
def test_a_handler_gets_a_validation_error_from_the_body(name: str) -> None:
    with Sandbox() as sandbox:
        assert sandbox.run(ask, name) == "invalid quantity"
