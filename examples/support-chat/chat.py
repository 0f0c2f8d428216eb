"""A support chat: one durable function for each conversation, with a Pydantic AI agent."""

import os
from dataclasses import dataclass
from datetime import timedelta
from typing import Literal

from pydantic_ai import Agent, AgentRunError, ModelMessagesTypeAdapter, RunContext
from pydantic_ai.models.openai import OpenAIChatModel
from pydantic_ai.providers.openai import OpenAIProvider

import pawl
from pawl.pydantic_ai import PawlDurability

MESSAGES_PER_RUN = 20  # The function then continues without its records, which keeps replays short.
PRICES = {("acme", "A-1"): 4200, ("acme", "A-2"): 990, ("trial", "A-1"): 1500}  # in cents, by tenant and order

provider = OpenAIProvider(base_url=os.environ["MODEL_URL"], api_key=os.environ.get("MODEL_API_KEY", "unused"))
agent = Agent(
    OpenAIChatModel(os.environ.get("MODEL_NAME", "scripted"), provider=provider),
    name="support",
    deps_type=str,  # the tenant
    instructions="You answer questions about a shop's orders, and refund an order on request. Be brief.",
    capabilities=[PawlDurability(publish="live", record_prompts=True)],
)
say = pawl.request("support_chat", "say", str, returns=str, starts=True)


@dataclass
class Answer:
    decision: Literal["approve", "reject"]


def usd(cents: int) -> str:
    return f"${cents / 100:.2f}"


@agent.tool
def look_up_order(ctx: RunContext[str], order: str) -> str:
    """Returns the status and the price of an order."""
    cents = PRICES.get((ctx.deps, order))
    return f"There is no order {order}." if cents is None else f"Order {order} was delivered. It cost {usd(cents)}."


@agent.tool
@pawl.in_function
async def refund_order(ctx: RunContext[str], order: str) -> str:
    """Refunds an order if a manager approves."""
    if (cents := await price_of(ctx.deps, order)) is None:
        return f"There is no order {order}."
    answer = pawl.callback(Answer, timeout=timedelta(days=3))
    await ask_manager(ctx.deps, order, cents, answer.handle)
    try:
        if (await answer).decision == "reject":
            return "The manager has rejected the refund."
    except pawl.TimedOut:
        return "No manager has answered in three days."
    await pay_refund(ctx.deps, order, cents)
    return f"The refund of {usd(cents)} for order {order} is paid."


# These three steps are placeholders for a database, an email service and a payment provider.
@pawl.step
async def price_of(tenant: str, order: str) -> int | None:
    return PRICES.get((tenant, order))


@pawl.step
async def ask_manager(tenant: str, order: str, cents: int, answer: pawl.Callback) -> None:
    url = await answer.url_async()
    print(f"To the manager of {tenant}: refund {usd(cents)} for {order}?")
    print(f"Yes: {url}?decision=approve\nNo: {url}?decision=reject", flush=True)
    await pawl.aio.emit({"type": "text", "delta": "I have asked a manager to approve the refund."})


@pawl.step
async def pay_refund(tenant: str, order: str, cents: int) -> None:
    # A model can ask twice, so the provider's idempotency key identifies the order instead of the call.
    print(f"Refunded {usd(cents)} with the key refund/{tenant}/{order}", flush=True)


@pawl.durable
async def support_chat(tenant: str, history: str = "[]") -> None:
    """Answers messages until the conversation has been idle for a day."""
    messages = ModelMessagesTypeAdapter.validate_json(history)
    for _ in range(MESSAGES_PER_RUN):
        try:
            request = await say.wait_async(timeout=timedelta(days=1))
        except pawl.TimedOut:
            return
        try:
            result = await agent.run(request.value, deps=tenant, message_history=messages)
        except AgentRunError as error:
            request.reject("The assistant could not finish its answer.", type=type(error).__name__)
        else:
            messages = result.all_messages()
            request.reply(result.output)
    pawl.continue_with(tenant, ModelMessagesTypeAdapter.dump_json(messages).decode())
