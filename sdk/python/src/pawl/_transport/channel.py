"""Sends calls to a cluster: follows the leader, fails over, and retries with request ids. It runs on the I/O thread."""

import asyncio
import contextlib
import functools
import os
import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from google.protobuf.descriptor import Descriptor
from google.protobuf.message import Message
from google.protobuf.message_factory import GetMessageClass

from pawl._errors import ClusterError, Misconfigured, NoNamespace, Unauthenticated, Unavailable, cluster_error
from pawl._threads import Engine, log
from pawl._tracing import NO_TRACE, TraceContext
from pawl._transport.http2 import NEEDS_HTTP2, Download, Stream
from pawl._transport.namespace import is_custom, is_scoped
from pawl._transport.nodes import Backoff, Node, Nodes
from pawl._transport.settings import Settings
from pawl._version import __version__
from pawl.api.v1 import build_pb2, execution_pb2, task_pb2
from pawl.api.v1.cluster_pb2 import ClusterStatusRequest
from pawl.api.v1.function_pb2 import ListFeaturesRequest
from pawl.api.v1.worker_pb2 import WorkRequest

# The cluster remembers request ids for ten minutes, so all retries must happen well before that.
MAX_TIMEOUT = 300.0
_FIRST_TRY_SECONDS = 2.5
_TRY_SECONDS = 10.0
_LONG_TRY_SECONDS = 60.0
# A proxy answers pings itself, so only missing response headers show that the node behind it has died.
_HEADER_SECONDS = 10.0
_WAIT_SLACK_SECONDS = 5.0
_AVOID_SECONDS = 4.0  # longer than the pause between two attempts of a worker
_BYTES_PER_SECOND = 64 << 10
_COMPLAIN_AFTER_SECONDS = 2.0
_COMPLAIN_EVERY_SECONDS = 30.0
ENABLE_SECONDS = 3.0  # A new cluster enables features only when its leader knows the versions of all nodes.
_NO_SIDE_EFFECTS = 1
_USER_AGENT = f"pawl-python/{__version__}".encode()


@dataclass(frozen=True)
class Method:
    path: bytes
    parse: Callable[[bytes], Any]
    streams: bool
    reads: bool
    repeatable: bool
    id_field: str
    kind: type[Stream] = Stream
    scoped: bool = True


@functools.cache
def method_of(request: Descriptor) -> Method:
    """Returns the RPC that takes this type of request."""
    # drain.proto and stream.proto have no service of their own.
    files = request.file, build_pb2.DESCRIPTOR, execution_pb2.DESCRIPTOR, task_pb2.DESCRIPTOR
    methods = [m for f in files for s in f.services_by_name.values() for m in s.methods if m.input_type == request]
    if not methods:
        raise TypeError(f"{request.full_name} is not the request of an RPC")
    method, level = methods[0], methods[0].GetOptions().idempotency_level
    id_field = "message_id" if request.name == "PublishRequest" else "request_id"
    id_field = id_field if id_field in request.fields_by_name else ""
    return Method(
        path=f"/{method.containing_service.full_name}/{method.name}".encode(),
        parse=GetMessageClass(method.output_type).FromString,
        streams=method.server_streaming,
        reads=level == _NO_SIDE_EFFECTS,
        repeatable=bool(level or id_field) or method.name == "IssueCallback",  # An unused URL is harmless.
        id_field=id_field,
        scoped=is_scoped(method.containing_service.name, method.name),
    )


def new_request_id() -> str:
    return os.urandom(16).hex()


def new_request_ids(count: int) -> list[str]:
    """Like new_request_id, but needs only one system call."""
    return os.urandom(16 * count).hex(" ", 16).split()


def _time_limit(request: Message, size: int, tries: int, repeatable: bool) -> float:
    """Limits one try. The first ones are short, so that a node that loses a request costs little time."""
    if hasattr(request, "timeout_millis"):
        return float(request.timeout_millis or 30_000) / 1000 + _WAIT_SLACK_SECONDS
    if request.DESCRIPTOR.name in ("EraseRequest", "DeleteExecutionTreeRequest"):
        return _LONG_TRY_SECONDS
    return (_FIRST_TRY_SECONDS * 2.0 ** min(tries, 2) if repeatable else _TRY_SECONDS) + size / _BYTES_PER_SECOND


class Channel:
    def __init__(self, engine: Engine, settings: Settings, timeout: float) -> None:
        self.engine = engine
        self.settings = settings
        self.nodes = Nodes(settings)
        self._timeout = timeout
        self._cluster = ""  # The channel is pinned to the cluster that responded first.
        self._development = False  # The pinned cluster is a `pawl dev` server.
        self.features: set[str] = set()  # known to be supported
        self.namespace = settings.namespace  # If none is selected, a cluster with several namespaces reports it.
        self.on_new_cluster: Callable[[], None] = lambda: None
        self._complained = -_COMPLAIN_EVERY_SECONDS
        self._closed = False
        self._generation = settings.generation

    async def call(
        self, request: Message, timeout: float | None = None, unknown: bool = False, trace: TraceContext = NO_TRACE
    ) -> Any:
        """Retries a unary call until the timeout. unknown says that an earlier try may have been applied."""
        method = method_of(request.DESCRIPTOR)
        if method.id_field and not getattr(request, method.id_field):
            data = (
                request.SerializeToString() + type(request)(**{method.id_field: new_request_id()}).SerializeToString()
            )
        else:
            data = request.SerializeToString()
        return await self._retry(method, request, data, timeout, unknown, trace)

    async def download(self, path: str) -> bytes:
        """Returns a JSON file, with the retries of a call."""
        method = Method(path.encode(), bytes, streams=False, reads=True, repeatable=True, id_field="", kind=Download)
        return bytes(await self._retry(method, None, b"", None, False, NO_TRACE))

    async def _retry(
        self,
        method: Method,
        request: Message | None,
        data: bytes,
        timeout: float | None,
        unknown: bool,
        trace: TraceContext,
    ) -> Any:
        began, backoff, tries = time.monotonic(), Backoff(0.005, 1), 0
        deadline = began + (self._timeout if timeout is None else timeout)
        dry_run = getattr(request, "dry_run", False)
        while True:
            generation = self.settings.generation
            try:
                node = await self._pick_for(method)
                limit = MAX_TIMEOUT if request is None else _time_limit(request, len(data), tries, method.repeatable)
                return await self._try(node, method, data, limit, trace)
            except ClusterError as error:
                tries += 1
                error.definite = error.definite or dry_run
                unknown = not method.reads and (unknown or not error.definite)
                if isinstance(error, Unauthenticated) and tries < 3 and await self.renew_credentials(generation):
                    continue
                spare = isinstance(error, Unavailable) and self.nodes.has_spare()
                delay = backoff.next(0 if spare else error.retry_after)
                if not error.temporary or (unknown and not method.repeatable) or time.monotonic() + delay > deadline:
                    # A rejection by the cluster's state also answers the earlier tries, which had the same id.
                    if error.temporary or isinstance(error, Misconfigured | NoNamespace | Unauthenticated):
                        error.definite = not unknown
                    raise error.with_traceback(None) from None
                self.complain(began, error)
            await asyncio.sleep(delay)

    async def open(self, request: Descriptor, on_message: Callable[[Any], object], duplex: bool) -> tuple[Node, Stream]:
        """Opens a stream to one node. The caller passes the error of its end to note, and opens another."""
        method = method_of(request)
        node = await self._pick_for(method)
        if duplex and not node.streams:
            if request is WorkRequest.DESCRIPTOR:  # The worker tries the other addresses, and then this one again.
                node.verified = False
                self.nodes.failed(node, _AVOID_SECONDS)
            raise cluster_error("no_streams", f"{node.host} reaches the node over HTTP/1; {NEEDS_HTTP2}")
        first = True

        def receive(data: bytes) -> None:
            nonlocal first
            message: Any = method.parse(data)
            if first:
                first = False
                self.nodes.heard(node, stream.headers.get(b"pawl-leader", b"").decode())
            if message.HasField("go_elsewhere"):
                self.nodes.learn_leader(message.go_elsewhere.leader_address)
                self.nodes.failed(node)
            on_message(message)

        stream = await self._open(node, method, receive)
        stream.expect_headers(max(_HEADER_SECONDS, self.settings.keepalive_timeout))
        return node, stream

    async def require(self, feature: str) -> None:
        """Raises a ClusterError unless every node supports the feature. An older node would ignore its fields."""
        deadline, backoff, from_proxy = 0.0, Backoff(0.02, 0.5), False
        while feature not in self.features:
            try:
                self.features.update((await self.call(ListFeaturesRequest())).features)
            except ClusterError as error:
                if error.code != "unimplemented":
                    raise
                from_proxy = error._from_proxy
                break
            deadline = deadline or time.monotonic() + ENABLE_SECONDS
            if feature in self.features or time.monotonic() > deadline:
                break
            await asyncio.sleep(backoff.next())
        if feature not in self.features:
            problem = f"the cluster does not support {feature.replace('_', ' ')}"
            unsupported = cluster_error("unimplemented", f"{problem}; upgrade the servers before the workers")
            unsupported._from_proxy = from_proxy
            raise unsupported

    def successor(self) -> "Channel":
        """Closes this channel, and returns a new one that is pinned to the same cluster."""
        self.close()
        channel = Channel(self.engine, self.settings, self._timeout)
        channel._cluster, channel._development = self._cluster, self._development
        return channel

    def note(self, node: Node, error: ClusterError) -> ClusterError:
        """Records the information that an error has about a node, and returns the error for the caller."""
        if error._development_cluster and self._development and node.given:
            if self._cluster != error._development_cluster and not self._closed:
                log.warning("the development server at %s has restarted with new data; reconnecting", node.host)
                self._cluster, self.features = error._development_cluster, set()
                self.on_new_cluster()
            return cluster_error("unreachable", f"the development server at {node.host} has restarted")
        if error.code == "wrong_cluster" and "restart this program" not in error.message:
            error.message += "; if the cluster was replaced or restored from a backup, restart this program"
        self.nodes.learn_leader(error.leader)
        if isinstance(error, Unavailable | Misconfigured) or error._from_proxy or error.code == "foreign":
            self.nodes.failed(node)
        if not isinstance(error, Misconfigured):
            return error
        node.misconfigured, node.verified = error.code, False
        # The error is final only if no given address works. A certificate may be replaced at any time.
        codes = {other.misconfigured for other in self.nodes.all.values() if other.given}
        final = codes == {"wrong_cluster"} if error.code == "wrong_cluster" else "" not in codes
        if final and not (error.code == "tls" and self._cluster):
            return error
        return cluster_error("unreachable", error.message)

    def complain(self, since: float, error: ClusterError) -> None:
        """Logs an outage that has lasted longer than a failover."""
        now = time.monotonic()
        if now - since > _COMPLAIN_AFTER_SECONDS and now - self._complained > _COMPLAIN_EVERY_SECONDS:
            self._complained = now
            log.warning("the cluster is unavailable; retrying: %s", error)

    async def reload_credentials(self, force: bool = False) -> None:
        await self.settings.reload(self.engine, force)
        if self._generation != self.settings.generation:  # Open streams keep their connections.
            self._generation = self.settings.generation
            for node in self.nodes.all.values():
                for connection in node.connections:
                    connection.retire()

    async def renew_credentials(self, rejected: int) -> bool:
        """Reloads the credentials, and reports whether they are newer than the rejected generation."""
        await self.reload_credentials(force=True)
        return self.settings.generation != rejected

    def close(self) -> None:
        self._closed = True
        for node in self.nodes.all.values():
            for connection in node.connections:
                connection.close("unreachable", "the client is closed")

    def _needs_confirmation(self, method: Method) -> bool:
        return is_custom(self.settings.namespace) and method.scoped and "namespaces" not in self.features

    async def _pick_for(self, method: Method) -> Node:
        """Like _pick, but raises a ClusterError if the cluster would ignore the namespace of the request."""
        node = await self._pick()
        if not self._needs_confirmation(method):
            return node
        try:
            await self.require("namespaces")
        except ClusterError as error:
            error.definite = True  # The caller's own request has not been sent.
            if error.code != "unimplemented":
                raise
            advice = f'namespace "{self.settings.namespace}" needs Pawl 0.6.0 or later on every server'
            unsupported = cluster_error("namespaces_unsupported", f"the cluster does not support namespaces; {advice}")
            unsupported._from_proxy = error._from_proxy
            raise unsupported from None
        return await self._pick()

    async def _pick(self) -> Node:
        """Returns a node of the client's cluster."""
        if self._closed:
            raise cluster_error("closed", "the client is closed")
        await self.reload_credentials()
        node = self.nodes.pick()
        for other in self.nodes.all.values():
            if other.silent and other is not node and not other.probing and time.monotonic() >= other.down_until:
                other.probing = True
                self.engine.background(self._probe(other))
        if not node.verified:
            await self._verify(node)
            if (leader := self.nodes.pick()) is not node and not leader.verified:
                with contextlib.suppress(ClusterError):
                    await self._verify(leader)
                    return leader
        return node

    async def _probe(self, node: Node) -> None:
        """Checks a silent node in the background, because a call to it would cost the caller seconds."""
        with contextlib.suppress(ClusterError):
            await self._verify(node)
        node.probing = False

    async def _verify(self, node: Node) -> None:
        try:
            status = await self._try(node, method_of(ClusterStatusRequest.DESCRIPTOR), b"", _TRY_SECONDS)
        except ClusterError as error:
            error.definite = True  # The caller's own request has not been sent.
            if error.temporary or isinstance(error, Misconfigured | Unauthenticated) or node.given:
                raise
            raise self.note(node, cluster_error("unreachable", f"{node.host}: {error}")) from None
        self._cluster = self._cluster or status.cluster_id
        if status.cluster_id not in ("", self._cluster):
            text = f"{node.host} belongs to cluster {status.cluster_id} instead of {self._cluster}"
            raise self.note(node, cluster_error("wrong_cluster", text))
        node.verified = True
        for member in status.members:
            self.nodes.discover(member.client_address)
            if member.leader:
                self.nodes.learn_leader(member.client_address)

    async def _open(
        self, node: Node, method: Method, on_message: Callable[[bytes], object], trace: TraceContext = NO_TRACE
    ) -> Stream:
        try:
            connection = await node.connection(self.engine, self.settings)
        except ClusterError as error:
            raise self.note(node, error) from None
        if self._closed:
            connection.retire()
            raise cluster_error("closed", "the client is closed")
        if self._needs_confirmation(method):  # The channel has adopted another cluster since _pick_for.
            raise cluster_error("unreachable", f"the development server at {node.host} has restarted")
        headers = [(b"user-agent", _USER_AGENT)]
        if self.settings.namespace:
            headers.append((b"pawl-namespace", self.settings.namespace.encode()))
        else:
            headers.append((b"pawl-namespace-aware", b"true"))
        if self.settings.authorization:
            headers.append((b"authorization", self.settings.authorization))
        if self._cluster:
            headers.append((b"pawl-cluster", self._cluster.encode()))
        if trace[0]:
            headers.append((b"traceparent", trace[0].encode()))
        if trace[1]:
            headers.append((b"tracestate", trace[1].encode()))
        return connection.open(method.path, headers, on_message, method.streams, method.kind)

    async def _try(self, node: Node, method: Method, data: bytes, limit: float, trace: TraceContext = NO_TRACE) -> Any:
        responses: list[bytes] = []
        stream = await self._open(node, method, responses.append, trace)
        try:
            stream.send(data, last=True)
            async with asyncio.timeout(limit):
                error = await stream.ended
        except TimeoutError:
            error = cluster_error("unreachable", f"{node.host} has not responded for {limit:.1f} s", False)
        finally:
            stream.cancel()
        if reported := stream.headers.get(b"pawl-namespace"):
            self.namespace = reported.decode()
        if error is not None:
            raise self.note(node, error)
        self.nodes.heard(node, stream.headers.get(b"pawl-leader", b"").decode())
        if not self._cluster:
            self._development = bool(stream.development_cluster())
        if method.path.endswith(b"ClusterService/Status"):
            node.streams = b"pawl-protocol" not in stream.headers
        return method.parse(responses[0])
