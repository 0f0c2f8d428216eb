"""The HTTP endpoint for the liveness and readiness probes of a worker."""

import asyncio
import contextlib
import os
import re
import socket
from collections.abc import Callable, Mapping
from http import HTTPStatus

_REQUEST_SECONDS = 5.0  # A client that sends no request must not keep its connection.
_MAX_REQUEST_BYTES = 8192
_MAX_PORT = 65535


def resolve_health_address(address: str | None) -> str:
    """Returns the health_address option or its default. The empty string turns the endpoint off."""
    return os.environ.get("PAWL_HEALTH_ADDR", "") if address is None else address


def listen(address: str) -> socket.socket:
    """Opens the port. An address without a host selects all interfaces."""
    match = re.fullmatch(r"(?:\[(.+)\]|([^:]*)):([0-9]{1,5})", address) if isinstance(address, str) else None
    if match is None or not 0 < (port := int(match[3])) <= _MAX_PORT:
        raise ValueError(f'health_address or PAWL_HEALTH_ADDR is {address!r}; use HOST:PORT or :PORT, such as ":8081"')
    host = match[1] or match[2]
    dual_stack = not host and socket.has_dualstack_ipv6()
    family = socket.AF_INET6 if dual_stack or ":" in host else socket.AF_INET
    try:
        return socket.create_server((host, port), family=family, dualstack_ipv6=dual_stack)
    except OSError as error:
        advice = "give each worker its own health_address or PAWL_HEALTH_ADDR"
        raise OSError(error.errno, f"cannot serve health checks on {address}: {error.strerror}; {advice}") from None


async def serve_health(listener: socket.socket, checks: Mapping[str, Callable[[], str]]) -> asyncio.Server:
    """Answers probes until the returned server is closed. The check of a path returns a problem, or "" if it passes."""

    async def answer(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        bad_request = OSError, EOFError, ValueError, asyncio.LimitOverrunError
        with contextlib.closing(writer), contextlib.suppress(*bad_request):
            async with asyncio.timeout(_REQUEST_SECONDS):
                method, target, _ = (await reader.readuntil(b"\r\n\r\n")).decode("latin-1").split(" ", 2)
            if (check := checks.get(target.partition("?")[0])) is None:
                status, text = HTTPStatus.NOT_FOUND, "use /livez or /readyz"
            elif text := check():
                status = HTTPStatus.SERVICE_UNAVAILABLE
            else:
                status, text = HTTPStatus.OK, "ok"
            headers = f"Content-Type: text/plain\r\nContent-Length: {len(text) + 1}\r\nConnection: close\r\n"
            body = "" if method == "HEAD" else f"{text}\n"
            writer.write(f"HTTP/1.1 {status.value} {status.phrase}\r\n{headers}\r\n{body}".encode())

    return await asyncio.start_server(answer, sock=listener, limit=_MAX_REQUEST_BYTES)
