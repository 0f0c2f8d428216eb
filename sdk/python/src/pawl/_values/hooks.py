"""Finds the application code that pydantic runs for a type."""

from typing import Any

from pydantic import (
    AliasChoices,
    AliasPath,
    BeforeValidator,
    Json,
    PlainValidator,
    RootModel,
    SkipValidation,
    WrapValidator,
)

from pawl._values.shape import Field, Member, Shape

_CONVERTERS: tuple[Any, ...] = (BeforeValidator, PlainValidator, WrapValidator, SkipValidation, Json)


def is_custom(method: Any) -> bool:
    """Reports whether a method is neither built in, nor generated for a dataclass, nor a part of pydantic."""
    code = getattr(method, "__code__", None)
    if code is None or code.co_qualname.startswith("__create_fn__."):
        return False
    return (method.__module__ or "").partition(".")[0] != "pydantic"


def has_own_schema(cls: type) -> bool:
    """Reports whether a class outside pydantic defines how values are validated and encoded."""
    return is_custom(getattr(cls, "__get_pydantic_core_schema__", None))


def converts_input(shape: Shape) -> bool:
    """Reports whether a validator receives the raw value, and may therefore accept any JSON."""
    if any(isinstance(item, _CONVERTERS) or has_own_schema(type(item)) for item in shape.metadata):
        return True
    return any(map(_class_converts_input, shape.members))


def converts_field(member: Member, field: Field) -> bool:
    """Reports whether the class passes the raw value of a field to a validator, or reads the field from a path."""
    alias = field.info.validation_alias
    choices = alias.choices if isinstance(alias, AliasChoices) else [alias]
    if any(isinstance(choice, AliasPath) and len(choice.path) > 1 for choice in choices):
        return True
    validators = _raw_validators(member, "field_validators", "validators")
    return any(field.name in info.fields or "*" in info.fields for info in validators)


def _class_converts_input(member: Member) -> bool:
    if has_own_schema(member.cls) or getattr(member.cls, "__pydantic_custom_init__", False):
        return True
    if _raw_validators(member, "model_validators", "root_validators"):
        return True
    is_root = issubclass(member.cls, RootModel)
    return is_root and any(converts_field(member, root) or converts_input(root.shape) for root in member.fields)


def _raw_validators(member: Member, *kinds: str) -> list[Any]:
    decorators = getattr(member.cls, "__pydantic_decorators__", None)
    infos = (validator.info for kind in kinds for validator in getattr(decorators, kind, {}).values())
    return [info for info in infos if info.mode != "after"]
