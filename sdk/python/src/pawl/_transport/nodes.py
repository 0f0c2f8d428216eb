"""The nodes of a cluster, their connections, and the choice among them. Only the I/O thread uses them."""

import asyncio
import random
import ssl
import time
from urllib.parse import urlsplit

from pawl._errors import ClusterError, cluster_error
from pawl._threads import Engine
from pawl._transport.http2 import NEEDS_HTTP2, Connection, KeepaliveBackoff
from pawl._transport.settings import Settings

_MAX_NODES = 64
# The connect timeout doubles for a node that does not respond, because the node may be far away.
_FIRST_CONNECT_SECONDS = 1.5
_MAX_CONNECT_SECONDS = 12.0


class Backoff:
    """Growing delays with jitter, so that clients that lost the same node do not return together."""

    def __init__(self, first: float, limit: float) -> None:
        self._first, self._limit, self._tries = first, limit, 0

    def next(self, at_least: float = 0) -> float:
        delay = min(self._first * 2.0 ** min(self._tries, 16), self._limit)
        self._tries += 1
        return max(delay * _jitter.uniform(0.5, 1), at_least * _jitter.uniform(1, 1.25))

    def reset(self) -> None:
        self._tries = 0


_jitter = random.SystemRandom()


def _explain_tls(error: ssl.SSLError) -> str:
    if not isinstance(error, ssl.SSLCertVerificationError):
        if error.reason in ("WRONG_VERSION_NUMBER", "RECORD_LAYER_FAILURE"):
            return "the server does not use TLS; start it with --keys, or write the address with http://"
        return f"the TLS handshake failed: {error.reason}"
    if "mismatch" in error.verify_message:
        return f"{error.verify_message} Connect by a name in the certificate, or add the name to the node's allow_hosts"
    if "expired" in error.verify_message or "not yet valid" in error.verify_message:
        return f"the server's {error.verify_message}; check this machine's clock, and renew the certificate"
    return f"the server's certificate is not trusted ({error.verify_message}); set PAWL_CA_FILE to the cluster's ca.pem"


class Node:
    def __init__(self, host: str, secure: bool, given: bool) -> None:
        self.host = host
        self.secure = secure
        self.given = given  # by the user, and not by another node
        self.verified = False  # It has reported the id of the client's cluster.
        self.streams = True  # The whole path to the node supports HTTP/2.
        self.silent = False  # It accepts data, but does not respond.
        self.probing = False
        self.misconfigured = ""  # the code of its last error, if that is a Misconfigured
        self.failed_at = 0.0
        self.down_until = 0.0
        self.backoff = Backoff(0.25, 30)
        self.connections: list[Connection] = []
        self._keepalive = KeepaliveBackoff()
        self._connecting = asyncio.Lock()
        self._connect_seconds = _FIRST_CONNECT_SECONDS
        self._failure: ClusterError | None = None  # of the last attempt to connect

    def is_up(self) -> bool:
        return not self.silent and time.monotonic() >= self.down_until

    async def connection(self, engine: Engine, settings: Settings) -> Connection:
        """Returns a connection that can carry another call."""
        if found := self._available():
            return found
        earlier = self._failure
        async with self._connecting:
            if (failure := self._failure) is not None and failure is not earlier:  # Concurrent calls share one attempt.
                raise cluster_error(failure.code, failure.message)
            if found := self._available():
                return found
            try:
                found = await self._connect(engine, settings)
            except ClusterError as error:
                self._failure = error
                raise
            self.connections = [*(c for c in self.connections if not c.closed), found]
            return found

    def _available(self) -> Connection | None:
        return next((connection for connection in self.connections if connection.available()), None)

    async def _connect(self, engine: Engine, settings: Settings) -> Connection:
        address = urlsplit("//" + self.host)
        try:
            async with asyncio.timeout(self._connect_seconds):
                transport, connection = await engine.loop.create_connection(
                    lambda: Connection(engine, self.host, self.secure, settings.keepalive_timeout, self._keepalive),
                    address.hostname or "",
                    address.port or (443 if self.secure else 80),
                    ssl=settings.tls() if self.secure else None,
                )
        except ssl.SSLError as error:
            raise cluster_error("tls", f"{self.host}: {_explain_tls(error)}") from None
        except TimeoutError:
            self.silent, self._connect_seconds = True, min(2 * self._connect_seconds, _MAX_CONNECT_SECONDS)
            raise cluster_error("unreachable", f"{self.host}: the connection timed out") from None
        except OSError as error:
            problem = "connection refused" if isinstance(error, ConnectionRefusedError) else error
            raise cluster_error("unreachable", f"{self.host}: {problem}") from None
        if self.secure and transport.get_extra_info("ssl_object").selected_alpn_protocol() != "h2":
            connection.retire()
            raise cluster_error("no_streams", f"{self.host}: the server supports only HTTP/1; {NEEDS_HTTP2}")
        if connection.closed:
            raise cluster_error("unreachable", f"{self.host}: the connection was closed")
        return connection


class Nodes:
    def __init__(self, settings: Settings) -> None:
        self._settings = settings
        self.all = {host: Node(host, secure, given=True) for host, secure in settings.addresses}
        self._leader: Node | None = None
        self._last: Node | None = None

    def pick(self) -> Node:
        """Returns the leader, or else a node that has not failed recently, or else the one that failed first."""
        for node in (self._leader, self._last, *self.all.values()):
            if node is not None and node.is_up():
                self._last = node
                return node
        return min(self.all.values(), key=lambda node: (node.silent, node.failed_at))

    def has_spare(self) -> bool:
        return any(node.is_up() for node in self.all.values())

    def discover(self, host: str) -> Node | None:
        if host in self.all:
            return self.all[host]
        name, _, port = host.rpartition(":")
        # A node that listens on all interfaces and does not know its name advertises an unspecified address.
        usable = name not in ("", "0.0.0.0", "[::]") and port.isdecimal()
        if not usable or not self._settings.discovery or len(self.all) >= _MAX_NODES:
            return None
        node = self.all[host] = Node(host, self._settings.is_secure(host), given=False)
        return node

    def learn_leader(self, host: str) -> None:
        self._leader = self.discover(host) or self._leader

    def heard(self, node: Node, leader: str) -> None:
        node.backoff.reset()
        node.down_until, node.silent, node.misconfigured = 0.0, False, ""
        self.learn_leader(leader)

    def failed(self, node: Node, at_least: float = 0) -> None:
        node.silent = node.silent or any(connection.silent for connection in node.connections)
        node.connections = [connection for connection in node.connections if not connection.closed]
        if (now := time.monotonic()) >= node.down_until:  # Concurrent calls that fail together count once.
            node.down_until = now + node.backoff.next(at_least)
        node.failed_at = now
        if self._leader is node:
            self._leader = None
