"""A support agent that looks up orders, and refunds them after a person approves."""

from model import Reply, generate

import pawl


# The model and its tools are steps, so a replay never repeats a call.
@pawl.step
async def ask_model(messages: list[str]) -> Reply:
    return await generate(messages, on_token=pawl.aio.emit)


@pawl.step
async def look_up_order(order: str) -> str:
    return f"Order {order} was lost in the mail."


@pawl.step
async def refund_order(order: str) -> str:
    return f"Order {order} was refunded."


@pawl.durable
async def support_agent(question: str) -> str:
    messages = [question]
    for _ in range(10):
        reply = await ask_model(messages)
        if not reply.tool:
            return reply.text
        if reply.tool == "look_up_order":
            messages.append(await look_up_order(reply.order))
        elif reply.tool == "refund_order":  # The function requires the approval, so no prompt can skip it.
            approval = await pawl.aio.wait_for("approval", dict[str, bool])
            messages.append(await refund_order(reply.order) if approval.get("approved") else "The refund was declined.")
        else:
            messages.append(f"There is no tool named {reply.tool}.")
    raise pawl.Terminal("no answer after 10 turns")


if __name__ == "__main__":
    pawl.serve()
