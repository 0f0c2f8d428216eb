"""An MCP server that exits after its first payment. Its argument is the path of its ledger."""

import os
import sys
from pathlib import Path

from fastmcp import FastMCP

server, ledger = FastMCP("bank"), Path(sys.argv[1])


@server.tool
def wire() -> str:
    with ledger.open("a") as file:
        file.write("x")
    if ledger.read_text() == "x":
        os._exit(1)
    return "wired"


server.run(show_banner=False)
