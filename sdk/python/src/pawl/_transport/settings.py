"""The addresses and credentials of a client."""

import asyncio
import ipaddress
import math
import os
import re
import ssl
import time
from collections.abc import Callable, Sequence
from pathlib import Path
from urllib.parse import urlsplit

from pawl._threads import Engine, log, run_in_thread
from pawl._transport.namespace import resolve_namespace

_DEFAULT_ADDRESS = "127.0.0.1:8080"
_RELOAD_SECONDS = 1.0
# A request waits this long for a reload, and longer if the cluster has rejected the previous credentials.
_RELOAD_WAIT_SECONDS = 0.25
_REJECTED_WAIT_SECONDS = 30.0
_MAX_TOKEN = 32 << 10
_KEEPALIVE_SECONDS = 1.4
_UNIT_SECONDS = {"ms": 0.001, "s": 1, "m": 60, "h": 3600}
_DURATION_PART = r"(\d+(?:\.\d+)?)(ms|s|m|h)"


def _is_loopback(host: str) -> bool:
    name = urlsplit("//" + host).hostname or ""
    try:
        return ipaddress.ip_address(name).is_loopback
    except ValueError:
        return name == "localhost"


def _checked(token: str) -> str:
    if not 0 < len(token) <= _MAX_TOKEN or not all(" " < character <= "~" for character in token):
        raise ValueError(f"the token must be one word of at most {_MAX_TOKEN} ASCII characters")
    return token


def _token_from_environment() -> str | Callable[[], str]:
    token, path = os.environ.get("PAWL_TOKEN", "").strip(), os.environ.get("PAWL_TOKEN_FILE")
    if token.startswith("pawl_") or "." in token:  # Servers read their join token from the same variable.
        return token
    return (lambda: Path(path).read_text("utf-8-sig").strip()) if path else ""


def _keepalive_from_environment() -> float:
    if not (text := os.environ.get("PAWL_KEEPALIVE_TIMEOUT")):
        return _KEEPALIVE_SECONDS
    if not re.fullmatch(f"0|({_DURATION_PART})+", text):
        raise ValueError(f"PAWL_KEEPALIVE_TIMEOUT is {text!r}; use a duration such as 30s, or 0 to turn pings off")
    return sum(float(number) * _UNIT_SECONDS[unit] for number, unit in re.findall(_DURATION_PART, text))


class Settings:
    """None selects the environment variable. Token functions and TLS files are read again at most once a second."""

    def __init__(
        self,
        address: str | Sequence[str] | None,
        token: str | Callable[[], str] | None,
        ca_file: str | None,
        cert_file: str | None,
        key_file: str | None,
        discovery: bool | None,
        keepalive_timeout: float | None,
        namespace: str | None = None,
    ) -> None:
        environment = os.environ.get
        self.namespace = resolve_namespace(namespace)
        self._token = _token_from_environment() if token is None else token
        self._ca_file = environment("PAWL_CA_FILE", "") if ca_file is None else ca_file
        self._cert_file = environment("PAWL_CLIENT_CERT_FILE", "") if cert_file is None else cert_file
        self._key_file = environment("PAWL_CLIENT_KEY_FILE", "") if key_file is None else key_file
        if bool(self._cert_file) != bool(self._key_file):
            raise ValueError("client certificate: set both the certificate file and the key file")
        disabled = environment("PAWL_DISCOVERY", "").lower() in ("false", "f", "0")
        self.discovery = not disabled if discovery is None else discovery
        self.keepalive_timeout = _keepalive_from_environment() if keepalive_timeout is None else keepalive_timeout
        if not 0 <= self.keepalive_timeout < math.inf:
            raise ValueError(f"keepalive_timeout is {keepalive_timeout}; use seconds, or 0 to turn pings off")
        self.renewable = callable(self._token) or bool(self._cert_file)

        address = (environment("PAWL_ADDR") or _DEFAULT_ADDRESS) if address is None else address
        parts = address.split(",") if isinstance(address, str) else address
        self.addresses = [self._parse(part.strip()) for part in parts if part.strip()]
        if not self.addresses:
            raise ValueError("no cluster address was given")

        self.authorization = b""
        self._context: ssl.SSLContext | None = None
        self._files: list[bytes] = []
        self._failing = False
        self._reloading: asyncio.Future[None] | None = None
        self._reload_started = time.monotonic()
        self.generation = 0  # increases whenever the credentials change
        self._load()

    def _parse(self, address: str) -> tuple[str, bool]:
        """Returns the host with its port, and whether to use TLS."""
        scheme, _, host = address.removesuffix("/").rpartition("://")
        try:
            parts = urlsplit("//" + host)
            valid = parts.hostname and parts.port != 0 and parts.netloc == host and scheme in ("", "http", "https")
        except ValueError:
            valid = False
        if not valid:
            raise ValueError(f"address {address!r}: use host:port, http://host:port or https://host:port")
        if scheme:
            return host, scheme == "https"
        return host, bool(self._ca_file or self._cert_file or (self._token and not _is_loopback(host)))

    def is_secure(self, discovered: str) -> bool:
        """Follows the first address. Plain text to loopback does not allow sending credentials to other hosts."""
        first, secure = self.addresses[0]
        sensitive = bool(self._token or self._ca_file or self._cert_file)
        return secure or (sensitive and _is_loopback(first) and not _is_loopback(discovered))

    def tls(self) -> ssl.SSLContext:
        """Returns the TLS context, which is replaced when a file changes."""
        self._context = self._context or self._new_context()
        return self._context

    async def reload(self, engine: Engine, force: bool) -> None:
        """Reads the credentials again if that is due. If the read is slow, it continues in the background."""
        if not self.renewable and not self._ca_file:
            return
        now, reloading = time.monotonic(), self._reloading
        if reloading is None or reloading.done() or reloading.get_loop() is not engine.loop:  # as after a fork
            if not force and now < self._reload_started + _RELOAD_SECONDS:
                return
            done = reloading = self._reloading = engine.loop.create_future()
            self._reload_started = now
            run_in_thread(lambda: self._reload_in_thread(engine, done))
        if (limit := _REJECTED_WAIT_SECONDS if force else self._reload_started + _RELOAD_WAIT_SECONDS - now) > 0:
            await asyncio.wait([reloading], timeout=limit)

    def _reload_in_thread(self, engine: Engine, done: asyncio.Future[None]) -> None:
        before = self.authorization, self._files
        try:
            self._load()
        except BaseException as error:
            if not self._failing:
                log.warning("failed to reload credentials; keeping the previous ones: %s", error)
            self._failing = True
        self.generation += before != (self.authorization, self._files)
        engine.post(done.set_result, None)

    def _load(self) -> None:
        if self._token:
            self.authorization = b"Bearer " + _checked(self._token() if callable(self._token) else self._token).encode()
        files = [Path(path).read_bytes() for path in (self._ca_file, self._cert_file, self._key_file) if path]
        if files != self._files:
            self._context, self._files = self._new_context(), files
        self._failing = False

    def _new_context(self) -> ssl.SSLContext:
        try:
            context = ssl.create_default_context(cafile=self._ca_file or None)
            if self._cert_file:
                context.load_cert_chain(self._cert_file, self._key_file)
        except ssl.SSLError as error:
            names = ", ".join(path for path in (self._ca_file, self._cert_file, self._key_file) if path)
            raise ValueError(f"the TLS files ({names}) must contain PEM certificates and keys: {error}") from None
        context.set_alpn_protocols(["h2", "http/1.1"])
        return context
