"""The CLI commands that a wait reason or an error recommends."""

from dataclasses import dataclass, field
from typing import Self

from pawl.api.v1 import common_pb2


@dataclass(frozen=True)
class Advice:
    """A CLI command that a wait reason or an error recommends for a forward-only function, a build or a policy.

    Attributes:
        condition: When the command applies, such as "the work is done". It is empty if it always applies.
        operation: The path of the command, such as "execution resolve".
        target: The id or the name to act on. It is empty if the operation has none, or if you must choose it.
        arguments: The flags, without their dashes. The value is True for a flag that takes no value, and None if you
            must choose the value.
        command: The command line for a POSIX shell. An upper-case placeholder stands for each value to choose.
    """

    condition: str
    operation: str
    target: str
    arguments: dict[str, str | bool | None] = field(hash=False)
    command: str

    @classmethod
    def _of(cls, advice: common_pb2.Advice) -> Self:
        arguments = {argument.name: _value_of(argument) for argument in advice.arguments if argument.name}
        return cls(advice.condition, advice.operation, advice.target, arguments, advice.command)


def _value_of(argument: common_pb2.AdviceArgument) -> str | bool | None:
    if argument.placeholder:
        return None
    return argument.value if argument.HasField("value") else True
