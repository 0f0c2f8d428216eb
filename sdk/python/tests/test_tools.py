"""Tool declarations, as an MCP client sees them."""

import contextlib
import http.client
import json
from collections.abc import Callable
from dataclasses import dataclass
from decimal import Decimal
from typing import Annotated

import pytest
from pydantic import Field
from support import DEADLINE

import pawl


@dataclass
class Line:
    price: Decimal


def refund(order: Annotated[str, Field(description="The order number")], line: Line, count: int = 2) -> Line:
    """Refund an order."""
    return Line(line.price * count)


add_line = pawl.request("basket", "add_line", Line, returns=int, starts=True, tool="Add a line.")


@pawl.Function
def basket() -> None:
    request = add_line.wait()
    request.reply(int(request.value.price))


@pawl.entity(tools=["earn"])
@dataclass
class Points:
    total: int = 0

    def earn(self, points: int) -> int:
        """Add points."""
        self.total += points
        return self.total

    def reset(self) -> None:
        self.total = 0


def mcp(cluster, method, **params):
    headers = {"Content-Type": "application/json", "Accept": "application/json, text/event-stream"}
    body = json.dumps({"jsonrpc": "2.0", "id": 1, "method": method, "params": params})
    with contextlib.closing(http.client.HTTPConnection(cluster.address, timeout=DEADLINE)) as connection:
        connection.request("POST", "/mcp", body, headers | {"MCP-Protocol-Version": "2025-11-25"})
        return json.load(connection.getresponse())["result"]


def test_functions_methods_and_requests_are_tools_until_the_option_is_removed(cluster, client):
    def listed():
        return {tool["name"]: tool for tool in mcp(cluster, "tools/list")["tools"] if "pawl_" not in tool["name"]}

    def call(name, **arguments):
        result = mcp(cluster, "tools/call", name=name, arguments=arguments)
        return "error" if result.get("isError") else result["structuredContent"]

    declarations = pawl.Function(refund, "refund_order", tool=True), basket, Points
    pawl.register(*declarations, client=client)
    descriptions = {name: tool["description"] for name, tool in listed().items()}
    assert descriptions == {
        "refund_order": "Refund an order.",
        "basket_add_line": "Add a line.",
        "Points_earn": "Add points.",
    }
    properties = listed()["refund_order"]["inputSchema"]["properties"]
    assert (properties["order"]["description"], properties["count"]["default"]) == ("The order number", 2)
    with pawl.Worker(*declarations, client=client):
        assert call("refund_order", order="o", line={"price": "1.5"}) == {"price": "3.0"}
        assert call("refund_order", order="o", line={"price": "much"}) == "error"
        assert call("refund_order", order="o", line={"price": 1}, cuont=1) == "error"
        assert call("Points_earn", entityKey="k", points=3) == {"result": 3}
        assert call("basket_add_line", key="b", start={}, payload={"price": 4}) == {"result": 4}
    pawl.register(pawl.Function(refund, "refund_order"), client=client)
    assert "refund_order" not in listed()


def test_invalid_declarations_are_refused():
    with pytest.raises(TypeError, match="tool is 1; use True, False or a description"):
        pawl.Function(refund, tool=1)
    with pytest.raises(TypeError, match=r"test_tools\.py.*need JSON schemas"):
        pawl.request("basket", "invalid", Callable, tool=True)
    with pytest.raises(ValueError, match="tools has 'spend'; the allowed values are earn, reset"):
        pawl.entity(tools="spend")(Points)
