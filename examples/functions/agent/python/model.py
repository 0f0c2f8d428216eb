"""A scripted stand-in for a language model."""

import re
from collections.abc import Awaitable, Callable
from dataclasses import dataclass


@dataclass
class Reply:
    """An answer, or the call of a tool for an order."""

    text: str = ""
    tool: str = ""
    order: str = ""


async def generate(messages: list[str], on_token: Callable[[str], Awaitable[None]]) -> Reply:
    """The first message is the question, and the others are the results of tools."""
    question, answer = messages[0], messages[-1]
    order = re.search(r"\b[A-Z]\d+\b", question)
    if order is None:
        answer = "Which order do you mean?"
    elif len(messages) == 1:
        return Reply(tool="look_up_order", order=order[0])
    elif len(messages) == 2 and "refund" in question.lower():
        return Reply(tool="refund_order", order=order[0])
    for token in re.findall(r"\S+ ?", answer):
        await on_token(token)
    return Reply(text=answer)
