"""Describes the classes and fields that a type annotation allows."""

from __future__ import annotations

import dataclasses
import functools
import types
import typing
from collections.abc import Iterable, Iterator, Mapping
from datetime import datetime
from typing import Annotated, Any, Literal, NamedTuple, TypeVar, get_args, get_origin

from pydantic import AliasChoices, AwareDatetime, BaseModel, FutureDatetime, PastDatetime, RootModel
from pydantic.fields import FieldInfo
from typing_extensions import is_typeddict

SCALARS = frozenset((str, int, float, bool, types.NoneType))
_QUALIFIERS = ("Required", "NotRequired", "ReadOnly", "Final")
_MAX_CACHED = 4096
_MAX_REACHABLE = 10_000  # A recursive generic type can expand without an end.

# The keys and indexes that lead to a part of a JSON value.
Path = tuple[str | int, ...]


class Field(NamedTuple):
    """A field of a model, a dataclass or a TypedDict."""

    name: str
    output_key: str
    input_keys: tuple[str, ...]  # the preferred key first
    shape: Shape
    info: FieldInfo


class Member:
    """One class of a union, with its type arguments."""

    def __init__(self, annotation: Any) -> None:
        origin = get_origin(annotation) or annotation
        self.annotation = annotation
        self.cls: Any = origin if isinstance(origin, type) and origin is not Any else object
        self.name = class_name(self.cls)
        self.is_record = is_record(self.cls)
        self.has_fields = self.is_record or is_typeddict(self.cls)
        self.is_mapping = issubclass(self.cls, Mapping)
        self.arguments = get_args(annotation) if issubclass(self.cls, Iterable) and not self.has_fields else ()
        if issubclass(self.cls, tuple) and hasattr(self.cls, "_fields"):
            self.arguments = tuple(_type_hints(self.cls).values())

    @functools.cached_property
    def fields(self) -> list[Field]:
        if not self.has_fields:
            return []
        variables = dict(zip(getattr(self.cls, "__parameters__", ()), get_args(self.annotation), strict=False))
        return [self._field(name, info, variables) for name, info in _field_infos(self.cls).items()]

    def child(self, key: str | int) -> list[Any]:
        """Returns the annotations of the item with this JSON key or index."""
        if self.has_fields:
            return [f.shape.annotation for f in self.fields if key == f.output_key or key in f.input_keys]
        if self.is_mapping != isinstance(key, str):
            return []
        if isinstance(key, int) and issubclass(self.cls, tuple) and ... not in self.arguments:
            return list(self.arguments[key : key + 1])
        return list(self.arguments[1:2] if self.is_mapping else self.arguments[:1])

    def _field(self, name: str, info: FieldInfo, variables: dict[Any, Any]) -> Field:
        annotation = _substitute(info.annotation, variables)
        if info.metadata:
            annotation = Annotated[annotation, *info.metadata]
        alias = info.validation_alias or info.alias
        aliases = alias.choices if isinstance(alias, AliasChoices) else [alias] if alias else []
        keys = [choice if isinstance(choice, str) else str(choice.path[0]) for choice in aliases]
        output_key = (info.serialization_alias or name) if is_validated(self.cls) else name
        return Field(name, output_key, (*keys, name), shape_of(annotation), info)


class Shape:
    """An annotation as a flat union. Nested annotations are resolved on demand, so it may be recursive."""

    def __init__(self, annotation: Any) -> None:
        self.annotation = annotation
        self.annotated = False  # It has metadata, such as a validator.
        self.metadata: list[Any] = []
        self.members = [Member(member) for member in self._flatten(annotation) if member is not types.NoneType]
        self._uniform = not any(m.has_fields or issubclass(m.cls, tuple) for m in self.members)
        self._children: dict[object, Shape] = {}

    @property
    def name(self) -> str:
        return " | ".join(dict.fromkeys(member.name for member in self.members)) or "None"

    @property
    def allows_datetime(self) -> bool:
        return any(member.cls in (datetime, AwareDatetime, FutureDatetime, PastDatetime) for member in self.members)

    @functools.cached_property
    def reachable(self) -> list[Shape]:
        """This shape, and those of all nested items and fields."""
        shapes, seen = [self], {id(self.annotation)}
        for shape in shapes:
            for member in shape.members:
                for nested in [*map(shape_of, member.arguments), *(field.shape for field in member.fields)]:
                    if id(nested.annotation) not in seen and len(shapes) < _MAX_REACHABLE:
                        seen.add(id(nested.annotation))
                        shapes.append(nested)
        return shapes

    @functools.cached_property
    def is_plain(self) -> bool:
        """Whether the annotation allows only JSON's own types, so that decoding cannot change a value."""
        return all(
            not shape.annotated
            and shape.keys.annotation in (Any, str, int)
            and all(m.cls in SCALARS or m.cls in (object, list, dict) or is_typeddict(m.cls) for m in shape.members)
            and sum(m.cls not in SCALARS for m in shape.members) <= 1
            for shape in self.reachable
        )

    @functools.cached_property
    def keys(self) -> Shape:
        """The shape of the keys of a mapping."""
        return union_of([m.arguments[0] for m in self.members if m.is_mapping and m.arguments])

    def child(self, key: str | int) -> Shape:
        """Returns the shape of the item with this JSON key or index."""
        slot = type(key) if self._uniform else key
        if (shape := self._children.get(slot)) is None:
            shape = union_of([annotation for member in self.members for annotation in member.child(key)])
            if len(self._children) < _MAX_CACHED:
                self._children[slot] = shape
        return shape

    def find(self, name: str) -> Member | None:
        """Returns the member with this class name, or else the only such subclass of a model or a dataclass."""
        for member in self.members:
            if member.name == name:
                return member
        found = {cls for m in self.members if m.is_record for cls in _subclasses(m.cls) if cls.__name__ == name}
        return shape_of(found.pop()).members[0] if len(found) == 1 else None

    def _flatten(self, annotation: Any) -> Iterator[Any]:
        origin, arguments = get_origin(annotation), get_args(annotation)
        nested: Iterable[Any] = ()
        if origin is Annotated or getattr(origin, "_name", "") in _QUALIFIERS:
            self.annotated |= origin is Annotated
            self.metadata += arguments[1:]
            nested = arguments[:1]
        elif origin in (typing.Union, types.UnionType):
            nested = arguments
        elif origin is Literal:
            nested = dict.fromkeys(map(type, arguments))
        elif isinstance(annotation, TypeVar):
            nested = annotation.__constraints__ or [annotation.__bound__ or Any]
        elif isinstance(annotation, typing.NewType):
            nested = [annotation.__supertype__]
        elif type(alias := origin or annotation).__name__ == "TypeAliasType":
            nested = [_substitute(alias.__value__, dict(zip(alias.__type_params__, arguments, strict=False)))]
        else:
            yield types.NoneType if annotation is None else annotation
            if isinstance(annotation, type) and issubclass(annotation, RootModel):
                nested = [annotation.model_fields["root"].annotation]
        for item in nested:
            yield from self._flatten(item)


_cached_shape = functools.lru_cache(_MAX_CACHED)(Shape)


def shape_of(annotation: Any) -> Shape:
    try:
        return _cached_shape(annotation)
    except TypeError:  # The annotation is not hashable.
        return Shape(annotation)


def union_of(annotations: list[Any]) -> Shape:
    return shape_of(typing.Union[tuple(annotations)] if annotations else Any)  # noqa: UP007


def is_record(cls: type) -> bool:
    """Reports whether the class is a model or a dataclass."""
    return hasattr(cls, "__dataclass_fields__") or BaseModel in cls.__mro__


def is_validated(cls: type) -> bool:
    """Reports whether the constructor of the class runs pydantic's validators."""
    return hasattr(cls, "__pydantic_validator__")


def class_name(cls: type) -> str:
    """Returns the name without type arguments. The module is omitted, because a script runs as __main__."""
    return cls.__name__.partition("[")[0]


def _subclasses(cls: type) -> Iterator[type]:
    # A redefinition, also by dataclass(slots=True), leaves the earlier class in the list until it is collected.
    subclasses: list[type] = cls.__subclasses__()
    for subclass in {(c.__module__, c.__name__): c for c in subclasses}.values():
        yield subclass
        yield from _subclasses(subclass)


def _substitute(annotation: Any, variables: dict[Any, Any]) -> Any:
    if isinstance(annotation, TypeVar):
        return variables.get(annotation, annotation)
    if variables and get_origin(annotation) and (parameters := getattr(annotation, "__parameters__", ())):
        return annotation[tuple(variables.get(parameter, parameter) for parameter in parameters)]
    return annotation


def _type_hints(cls: type) -> dict[str, Any]:
    try:
        return typing.get_type_hints(cls, localns={cls.__name__: cls}, include_extras=True)
    except NameError:
        return dict.fromkeys(cls.__annotations__, Any)


def _field_infos(cls: Any) -> dict[str, FieldInfo]:
    if issubclass(cls, BaseModel):
        if not cls.__pydantic_complete__:  # A forward reference was not defined when the class was created.
            cls.model_rebuild(raise_errors=False)
        return dict(cls.model_fields)
    hints = _type_hints(cls)
    if is_typeddict(cls):
        return {
            name: FieldInfo.from_annotation(get_args(hint)[0] if get_origin(hint) is typing.NotRequired else hint)
            for name, hint in hints.items()
        }
    known = getattr(cls, "__pydantic_fields__", {})
    return {
        field.name: known.get(field.name) or FieldInfo.from_annotated_attribute(hints.get(field.name, Any), field)
        for field in dataclasses.fields(cls)
    }
