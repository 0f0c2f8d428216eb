"""Validates declarations, and registers their definitions, step defaults and triggers with the cluster."""

import asyncio
import os
import re
import time
from collections.abc import Iterable
from dataclasses import replace
from typing import Any

from pawl._client.client import Client, default_client
from pawl._errors import ClusterError, Conflict, cluster_error
from pawl._payload_type import payload_fields
from pawl._replay.invocation import Code
from pawl._replay.records import MESSAGE_ORDERS, PROTOCOL, STEP
from pawl._resources import Resources
from pawl._step_defaults import shortest_timeout
from pawl._targets import Function, Step, declared, declared_entities, is_remote, request_types
from pawl._threads import log, run_to_end
from pawl._transport.channel import ENABLE_SECONDS, Channel
from pawl._transport.nodes import Backoff
from pawl._worker.job import StepCode
from pawl._worker.outer_decorator import warn_of_outer_decorator
from pawl.api.v1 import function_pb2 as pb
from pawl.api.v1.build_pb2 import RegisterApplicationRequest, RegisterBuildRequest
from pawl.api.v1.cluster_pb2 import ClusterStatusRequest

Declaration = Step[..., Any, Any] | Function[..., Any, Any]

_MAX_STEPS = 256  # in one request


def register(
    *declarations: Declaration | type, client: Client | None = None, build: str | None = None, prune: bool = False
) -> None:
    """Registers functions, their triggers and the defaults of steps, without serving them.

    A worker does this at its start. Call it from a deployment job if workers lack the permission to change triggers.

    Args:
        *declarations: The steps, functions and entity classes. The default is all that are declared.
        client: The client to use. The default comes from the environment.
        build: The name of the application, or the build that stores the declarations, as in `Worker`. The default is
            PAWL_BUILD.
        prune: Whether the declarations are the whole application. The call then removes the application's other
            functions, steps and triggers, and logs each as a warning. It needs a name without an id, such as "shop".

    Raises:
        TypeError, ValueError: An option or a declaration is invalid, or there is no declaration.
        PermissionDenied: The caller may not change a trigger or a step's defaults.
        ClusterError: The cluster rejects a declaration, or needs an upgrade.
    """
    if not (items := expand(declarations)):
        raise ValueError("no step or function is declared; import the modules that declare them first")
    collect(items)
    pinned, application = split_build(resolve_build(build))
    if not isinstance(prune, bool):
        raise TypeError(f"prune is {prune!r}; use True or False")
    if prune and pinned:
        raise ValueError(f"prune does not apply to the pinned build {pinned!r}; promote the build instead")
    if prune and not application:
        raise ValueError('prune needs the name of the application; set PAWL_BUILD=shop, or pass build="shop"')
    registration = Registration(items, strict=True, build=pinned, application=application, prune=prune)
    registration.send_with(client or default_client())


def split_build(value: str) -> tuple[str, str]:
    """Returns the pinned build and the named application that a build option selects. At most one is not empty."""
    return (value, "") if "/" in value else ("", value)


def resolve_build(build: str | None, domain: str = "") -> str:
    """Returns the build option or its default. The cluster validates the name.

    PAWL_BUILD overrides the option only if it is a build of the application that the option names.
    """
    if build is not None and not isinstance(build, str):
        raise TypeError(f'build is {build!r}; use a string such as "shop" or "shop/4f2a"')
    variable = os.environ.get("PAWL_BUILD", "")
    if build is None or (build and "/" not in build and variable.startswith(f"{build}/")):
        build = variable
    if "/" in build and domain:
        advice = 'remove the domain, or unset PAWL_BUILD or pass build=""'
        raise ValueError(f"a worker cannot have both the build {build!r} and the domain {domain!r}; {advice}")
    return build


def expand(declarations: Iterable[Declaration | type]) -> list[Declaration]:
    """Replaces each entity class with its methods. An empty list selects all declarations of the process."""
    items: list[Declaration] = []
    for item in declarations:
        if isinstance(item, type) and item in declared_entities:
            items += declared_entities[item].values()
        elif isinstance(item, Step | Function):
            items.append(item)
        else:
            advice = "requests and signals need not be listed"
            raise TypeError(f"{item!r} is not a @pawl.step, a @pawl.function or a @pawl.entity; {advice}")
    return items or declared()


def collect(declarations: Iterable[Declaration]) -> tuple[dict[str, StepCode], dict[str, Code]]:
    """Returns the steps and the functions by their queues, and checks their annotations."""
    steps: dict[str, StepCode] = {}
    functions: dict[str, Code] = {}
    owners: dict[str, Declaration] = {}
    for item in dict.fromkeys(declarations):
        for queue in (item.queue, *item.was):
            if queue in owners:
                raise ValueError(
                    f"{queue} is declared twice, by {owners[queue]._origin} and by {item._origin}; "
                    "rename one with name=, or list the declarations to serve"
                )
            owners[queue] = item
            item._origin.activate(queue, served=True)
            if isinstance(item, Function):
                warn_of_outer_decorator(item)
                functions[queue] = item._code()
            else:
                code = StepCode(item.name, item._body, item._signature, item._asynchronous, item._inline)
                steps[queue] = replace(code, shared=item._shared, timeout=shortest_timeout(item._defaults))
    strict = frozenset(queue for queue, item in owners.items() if isinstance(item, Step) and item.strict)
    return steps, {queue: replace(code, strict_steps=strict) for queue, code in functions.items()}


def bind_methods(declarations: Iterable[Declaration], resources: Resources, required: bool) -> None:
    """Finds the instance of each step that is a method. If required, a missing instance raises ValueError."""
    for item in declarations:
        if isinstance(item, Step) and (method := item._method) is not None:
            with item._origin.locate_errors():
                try:
                    instance = resources.get(method.require_owner()) if item._instance is None else item._instance
                    method.served[id(instance)] = instance
                except LookupError as error:
                    if required:
                        raise ValueError(str(error)) from None


class Registration:
    """The requests that register a program. With strict, a missing permission is an error instead of a warning."""

    def __init__(
        self,
        declarations: Iterable[Declaration],
        triggers: bool = True,
        strict: bool = False,
        build: str = "",
        step_domain: str = "",
        domain: str = "",
        application: str = "",
        prune: bool = False,
    ) -> None:
        self._build, self._step_domain = build, step_domain
        self._application, self._prune = application, prune
        self._strict, self._domain = strict, domain
        self._steps: list[tuple[str, Step[..., Any, Any]]] = []
        self._functions: list[tuple[Function[..., Any, Any], pb.RegisterFunctionRequest]] = []
        # Only the triggers of the highest version count, so that version must be registered first.
        for item in sorted(dict.fromkeys(declarations), key=lambda item: -item.version):
            if isinstance(item, Step):
                self._steps += [(name, item) for name in (item.name, *item.was)]
                continue
            request = pb.RegisterFunctionRequest(protocol=PROTOCOL, triggers=item._trigger_list(), domain=domain)
            request.MergeFrom(item._registration())
            request.application = application
            item._add_tools(request)
            _add_fields(request, item)
            if not triggers:
                request.ClearField("triggers")
            self._functions.append((item, request))

    def send_with(self, client: Client) -> None:
        run_to_end(client._link._on_io_thread(self.send(client._link._connect()[0])))

    async def send(self, channel: Channel) -> None:
        """Runs on the I/O thread, and can be repeated. Steps come first, because a trigger may fire immediately."""
        await self.send_name(channel)
        if self._build:
            return
        for first in range(0, len(self._steps), _MAX_STEPS):
            await self._send_steps(channel, dict(self._steps[first : first + _MAX_STEPS]))
        for function, request in self._functions:
            try:
                if function.strict or function.rules == "0.3":
                    await channel.require("repairs")
                await _require_features(channel, function)
                await self._send_function(channel, request)
            except ClusterError as error:
                error.message = f"register function {function.name}: {error.message}"
                if error.code in ("invalid_definition", "malformed", "conflict"):
                    error.message = f"{function._origin}: {error.message}"
                raise

    async def send_name(self, channel: Channel) -> None:
        """Registers the pinned build or the named application, if there is one."""
        if self._build:
            await self._send_build(channel)
        elif self._application:
            await self._send_application(channel)

    async def _send_application(self, channel: Channel) -> None:
        request = RegisterApplicationRequest(name=self._application, prune=self._prune)
        if not self._domain:  # A worker with a domain owns no name.
            request.functions.extend(function for _, function in self._functions)
            request.steps.extend(name for name, _ in self._steps)
            request.shared_steps.extend(name for name, step in self._steps if step._shared)
        try:
            await channel.require("applications")
            response = await channel.call(request)
        except ClusterError as error:
            error.message = f"register application {self._application}: {error.message}"
            raise
        for warning in response.warnings:
            log.warning("%s", warning)
        for name in response.removed:  # Python prints no lower level unless the program configures logging.
            log.warning("application %s: removed %s", self._application, name)

    async def _send_build(self, channel: Channel) -> None:
        request = RegisterBuildRequest(name=self._build, functions=[function for _, function in self._functions])
        for name, step in self._steps:
            request.steps.append(_step_message(name, step))
            if self._step_domain:
                request.domain_steps.append(name)
        try:
            await channel.require("builds")
            for function, _ in self._functions:
                await _require_features(channel, function)
            response = await channel.call(request)
        except ClusterError as error:
            error.message = f"register build {self._build}: {error.message}"
            raise
        for warning in response.warnings:
            log.warning("%s", warning)

    async def _send_steps(self, channel: Channel, steps: dict[str, Step[..., Any, Any]]) -> None:
        program = min((function.name for function, _ in self._functions), default="")
        request = pb.RegisterStepsRequest(domain=self._domain, program=program, application=self._application)
        for name, step in steps.items():  # A step without options removes the defaults of earlier code.
            request.steps.append(_step_message(name, step))
        if has_options := any(step._defaults.ByteSize() for step in steps.values()):
            await channel.require("step_defaults")
        if any(step._defaults.park for step in steps.values()):
            await channel.require("repairs")
        try:
            self._report((await channel.call(request)).declarations)
        except ClusterError as error:
            if error.code == "unimplemented" and not has_options:
                await channel.call(ClusterStatusRequest())  # An old node answers this call, unlike a restarting proxy.
                return
            if found := re.search(r"steps\[(\d+)]", f"{error.field} {error}"):
                error.message = f"{list(steps.values())[int(found[1])]._origin}: {error.message}"
            raise

    async def _send_function(self, channel: Channel, request: pb.RegisterFunctionRequest) -> None:
        if request.triggers.triggers:
            await channel.require("triggers")
        if request.entity or request.requests:
            await channel.require("interaction")
        if request.tool.enabled or any(item.tool.enabled for item in request.requests):
            await channel.require("tools")
        deadline, backoff = 0.0, Backoff(0.02, 0.5)
        while True:
            try:
                response = await channel.call(request)
                if response.protocol < PROTOCOL:
                    problem = f"the cluster does not support function protocol {PROTOCOL}; upgrade the servers first"
                    raise cluster_error("conflict", problem)
                self._report([*response.settings, *response.triggers])
                return
            except ClusterError as error:
                if error.code == "unimplemented":
                    error.message = f"the cluster does not support functions: {error.message}"
                    raise
                deadline = deadline or time.monotonic() + ENABLE_SECONDS
                if not isinstance(error, Conflict) or time.monotonic() > deadline:
                    raise
            await asyncio.sleep(backoff.next())

    def _report(self, declarations: Iterable[pb.Declaration]) -> None:
        for declaration in declarations:
            if self._strict and declaration.state == pb.Declaration.DENIED:
                raise cluster_error("permission_denied", declaration.warning)
            if declaration.warning:
                log.warning("%s", declaration.warning)


def _step_message(name: str, step: Step[..., Any, Any]) -> pb.StepDefaults:
    message = pb.StepDefaults(name=name, fields=payload_fields(step._signature.input, step._signature.result))
    message.MergeFrom(step._defaults)
    message.compensation = "" if step.compensation is None else step.compensation.name
    message.also_remote = is_remote(name, [STEP])
    return message


def _add_fields(request: pb.RegisterFunctionRequest, function: Function[..., Any, Any]) -> None:
    """Declares the payloads of a function and its requests. A client does not, because it may have older code."""
    request.fields.CopyFrom(payload_fields(function._signature.input, function._signature.result))
    for item in request.requests:
        item.fields.CopyFrom(payload_fields(*request_types[function.name, item.name]))


async def _require_features(channel: Channel, function: Function[..., Any, Any]) -> None:
    if function._forward_only:
        await channel.require("forward_only")
    if function.message_order is not None:
        await channel.require(MESSAGE_ORDERS[function.message_order])
