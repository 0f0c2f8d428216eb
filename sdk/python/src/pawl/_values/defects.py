"""Finds annotations that cannot transport their values, so that a function stalls before it makes the call."""

import functools
from itertools import combinations

from pawl._values.comparison import EXCLUDED_PROBLEM, SECRET_PROBLEM, SECRETS
from pawl._values.shape import Member, Shape, is_validated


@functools.lru_cache(1024)
def lost_field(shape: Shape) -> str:
    """Describes a required field that every value of a model loses, or returns the empty string."""
    if len(shape.members) != 1 or not is_validated((member := shape.members[0]).cls) or has_custom_code(member):
        return ""
    for field in member.fields:
        if field.info.is_required() and field.info.exclude:
            return f"type {member.name}, field {field.name}: the field {EXCLUDED_PROBLEM}"
        if field.info.is_required() and field.shape.annotation in SECRETS:
            return f"type {member.name}, field {field.name}: a {field.shape.name} {SECRET_PROBLEM}"
    return ""


@functools.lru_cache(1024)
def ambiguous_union(shape: Shape) -> str:
    """Describes two members of a union that have the same JSON, or returns the empty string."""
    records = [] if shape.annotated else [m for m in shape.members if m.is_record and not has_custom_code(m)]
    for first, second in combinations(records, 2):
        a, b = ({f.input_keys: (f.shape.annotation, f.info.default) for f in m.fields} for m in (first, second))
        if a == b:
            return f"{first.name} and {second.name} have the same JSON; give each a field with a different Literal type"
    return ""


def has_custom_code(member: Member) -> bool:
    """Reports whether the class runs its own code when it is encoded or decoded."""
    decorators = getattr(member.cls, "__pydantic_decorators__", None)
    kinds = "validators root_validators field_validators model_validators field_serializers model_serializers"
    hooks = "__post_init__", "__pydantic_post_init__", "__pydantic_custom_init__"
    return (
        any(getattr(decorators, kind, None) for kind in kinds.split())
        or any(getattr(member.cls, hook, None) for hook in hooks)
        or "json_encoders" in getattr(member.cls, "model_config", ())
    )
