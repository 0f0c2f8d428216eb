"""Converts between Python values and the JSON objects that the server stores. See docs/protocol.md."""

import dataclasses
import hashlib
import inspect
import json
import re
import traceback
import typing
from collections.abc import Callable
from pathlib import Path
from typing import Any, NotRequired

from pydantic import BaseModel, ConfigDict, PydanticUserError, TypeAdapter, ValidationError, with_config
from pydantic_core import to_jsonable_python
from typing_extensions import TypedDict, is_typeddict

from pawl._errors import CallError, Failure, PayloadError

MAX_PAYLOAD = 10 << 20
_MAX_ERROR_DATA = 64 << 10  # Every failed attempt stores the data.
_MAX_MESSAGE = 4096
_RESULT_KEY = re.compile(r'\s*\{\s*"result"\s*:')
_PACKAGE = str(Path(__file__).parent)


def _jsonable(value: Any) -> Any:
    return to_jsonable_python(value, by_alias=True)


def _ordered(value: Any) -> Any:
    """Like _jsonable, but sorts sets, whose order differs between processes."""
    if isinstance(value, set | frozenset):
        return sorted(map(_canonical, value))
    if isinstance(value, BaseModel):
        return value.model_dump(by_alias=True)
    if dataclasses.is_dataclass(value):
        return {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
    return _jsonable(value)


def _encoder(default: Callable[[Any], Any], canonical: bool) -> Callable[[Any], str]:
    """Returns a JSON encoder. It reuses CPython's C encoder, which JSONEncoder.encode creates again in each call."""
    if (make := getattr(json.encoder, "c_make_encoder", None)) is None:
        return json.JSONEncoder(
            ensure_ascii=canonical, allow_nan=canonical, sort_keys=canonical, separators=(",", ":"), default=default
        ).encode
    quote = json.encoder.encode_basestring_ascii if canonical else json.encoder.encode_basestring
    # The arguments are markers, default, encoder, indent, two separators, sort_keys, skipkeys and allow_nan.
    chunks = make(None, default, quote, None, ":", ",", canonical, False, canonical)
    return lambda value: "".join(chunks(value, 0))


_dumps = _encoder(_jsonable, canonical=False)
_canonical = _encoder(_ordered, canonical=True)


def to_json(value: Any) -> str:
    try:
        try:
            return _dumps(value)
        except TypeError:  # The json module rejects keys such as dates and UUIDs.
            return _dumps(_jsonable(value))
    except (TypeError, ValueError, RecursionError) as error:
        raise PayloadError(f"the value is not JSON: {error}") from None


def size_of(text: str) -> int:
    try:
        return len(text) if text.isascii() else len(text.encode())
    except UnicodeEncodeError as error:
        raise PayloadError(f"the value is not JSON: a string is not valid Unicode ({error.reason})") from None


def _bounded(text: str) -> str:
    if (size := size_of(text)) > MAX_PAYLOAD:
        raise PayloadError(f"the JSON has {size} bytes; at most {MAX_PAYLOAD} are allowed")
    return text


def _sole_result(text: str) -> str | None:
    """Returns the JSON of the value if the object's only key is "result"."""
    if (match := _RESULT_KEY.match(text)) is None:
        return None
    inner = text[match.end() : text.rindex("}")].strip()
    return inner if "," not in inner or len(json.loads(text)) == 1 else None


def encode(value: Any, wrap_all: bool = True) -> str:
    """Returns the payload for a value. Without wrap_all, only values that are not objects are wrapped."""
    text = to_json(value)
    if text[0] != "{" or (wrap_all and _sole_result(text) is not None):
        text = '{"result":' + text + "}"
    return _bounded(text)


def encode_object(value: Any) -> str:
    """Returns the payload for a value that must be an object. None is the empty object."""
    text = "{}" if value is None else to_json(value)
    if text[0] != "{":
        raise PayloadError(f"got {type(value).__name__}, but the value must be a JSON object, such as a dict")
    return _bounded(text)


def digest(text: str) -> int:
    return int.from_bytes(hashlib.sha256(text.encode()).digest()[:8])


def digest_value(value: Any, text: str) -> int:
    """Returns a digest that does not depend on the order of keys and sets. text is the encoded value."""
    try:
        return digest(_canonical(value))
    except (TypeError, ValueError):  # The keys cannot be compared or are not strings.
        return digest(_canonical(json.loads(text)))


def _unwrapped(text: str) -> str | None:
    inner = _sole_result(text)
    return None if inner is None or (inner[0] == "{" and _sole_result(inner) is None) else inner


def _mismatch(error: ValidationError) -> PayloadError:
    """Names the fields, but not their values, which may be secret."""
    problems = [
        f"field {'.'.join(map(str, item['loc']))}: {item['msg']}" if item["loc"] else item["msg"]
        for item in error.errors(include_url=False, include_input=False)[:5]
    ]
    return PayloadError("; ".join(problems))


def _validator(annotation: Any) -> Callable[[str], Any]:
    if annotation is Any or annotation is object:
        return json.loads
    if annotation is None or annotation is type(None):
        return lambda _: None
    return TypeAdapter(annotation).validator.validate_json


class Decoder:
    """Decodes payloads into one type."""

    __slots__ = ("_validate",)

    def __init__(self, annotation: Any) -> None:
        self._validate = _validator(annotation)

    def exact(self, text: str) -> Any:
        try:
            return self._validate(text or "{}")
        except ValidationError as error:
            raise _mismatch(error) from None

    def decode(self, text: str) -> Any:
        inner = _unwrapped(text)
        if inner is None:
            return self.exact(text)
        try:
            return self._validate(inner)
        except ValidationError as error:
            try:
                return self._validate(text)  # A JSON workflow or another worker does not wrap its objects.
            except ValidationError:
                raise _mismatch(error) from None


_decoders: dict[Any, Decoder] = {}
_MAX_DECODERS = 1024


def decoder_of(annotation: Any) -> Decoder:
    try:
        return _decoders[annotation]
    except TypeError:  # The annotation is not hashable.
        return Decoder(annotation)
    except KeyError:
        if len(_decoders) >= _MAX_DECODERS:
            _decoders.clear()
        decoder = _decoders[annotation] = Decoder(annotation)
        return decoder


class Signature:
    """The parameters and the result type of a step or a function."""

    def __init__(self, body: Callable[..., Any], name: str) -> None:
        self._name = name
        self._signature = inspect.signature(body)
        self._names: list[str] = []
        self._positional = 0
        try:
            hints = typing.get_type_hints(body, include_extras=True)
            self.result = decoder_of(hints.get("return", Any))
            self._arguments = Decoder(self._describe(hints))
        except (NameError, PydanticUserError) as error:
            problem = str(error).split(". ")[0]
            raise TypeError(f"{name}: its annotations must be JSON types that its module defines: {problem}") from None
        sole = hints.get(self._names[0]) if len(self._names) == 1 else None
        is_model = isinstance(sole, type) and issubclass(sole, BaseModel)
        self._takes_record = is_model or dataclasses.is_dataclass(sole) or is_typeddict(sole)

    def _describe(self, hints: dict[str, Any]) -> Any:
        """Returns a TypedDict with one key for each parameter."""
        fields, config = {}, ConfigDict(extra="ignore")
        for name, parameter in self._signature.parameters.items():
            if parameter.kind is parameter.VAR_KEYWORD:
                config = ConfigDict(extra="allow")
                continue
            if parameter.kind in (parameter.VAR_POSITIONAL, parameter.POSITIONAL_ONLY):
                raise TypeError(f"{self._name}: arguments are stored by name, so {parameter} cannot be positional-only")
            hint = hints.get(name, Any)
            fields[name] = hint if parameter.default is parameter.empty else NotRequired[hint]
            self._names.append(name)
            self._positional += parameter.kind is parameter.POSITIONAL_OR_KEYWORD
        return with_config(config)(typing.cast(Any, TypedDict)(self._name, fields))

    def bind(self, args: tuple[Any, ...], kwargs: dict[str, Any]) -> dict[str, Any]:
        """Returns the arguments by parameter name."""
        if kwargs or not len(args) == self._positional == len(self._names):
            try:
                self._signature.bind(*args, **kwargs)
            except TypeError as error:
                raise TypeError(f"{self._name}(): {error}") from None
        return dict(zip(self._names, args, strict=False), **kwargs)

    def arguments(self, text: str) -> dict[str, Any]:
        """Decodes an input. Go and TypeScript pass one value, which a sole parameter receives."""
        inner = _unwrapped(text)
        if inner is not None and inner[0] == "{":
            text, inner = inner, None
        if inner is not None and len(self._names) == 1:
            text = f'{{"{self._names[0]}":{inner}}}'
        try:
            arguments: dict[str, Any] = self._arguments.exact(text)
        except PayloadError:
            if not self._takes_record or self._names[0] in json.loads(text or "{}"):
                raise
            arguments = self._arguments.exact(f'{{"{self._names[0]}":{text or "{}"}}}')
        return arguments


def shorten(text: str) -> str:
    """Returns valid Unicode of a bounded length."""
    return (text if len(text) <= _MAX_MESSAGE else text[:_MAX_MESSAGE] + "…").encode(errors="replace").decode()


def message_of(error: BaseException) -> str:
    try:
        return shorten(str(error))
    except Exception:
        return type(error).__name__


def explain(error: BaseException) -> str:
    """Returns the type and the message of an exception, and the innermost lines of its traceback in user code."""
    frames = [(frame.f_code, line) for frame, line in traceback.walk_tb(error.__traceback__)]
    own = [(code, line) for code, line in frames if not code.co_filename.startswith(_PACKAGE)]
    places = "".join(f"\n  {code.co_filename}:{line} in {code.co_name}" for code, line in own[:-6:-1])
    return shorten(f"{type(error).__name__}: {message_of(error)}{places}")


def describe_error(error: BaseException) -> str:
    """Returns the output of a failed step or function."""
    kind, data = type(error).__name__, None
    if type(error).__module__ == Failure.__module__:
        kind = "Error"
    if isinstance(error, Failure | CallError):  # A subclass may have skipped the constructor.
        kind, data = getattr(error, "type", "") or kind, getattr(error, "data", None)
    details = {"type": shorten(str(kind)), "message": message_of(error)}
    try:
        if data is not None and size_of(to_json(data)) <= _MAX_ERROR_DATA:
            details["data"] = data
    except PayloadError:
        pass
    return to_json({"error": details})


def error_details(output: str) -> tuple[str, str, Any]:
    """Returns the type, message and data in the output of a failure. Other workers may report any output."""
    details = json.loads(output or "{}").get("error")
    if not isinstance(details, dict):
        return "", "", None
    kind, message = details.get("type"), details.get("message")
    return kind if isinstance(kind, str) else "", message if isinstance(message, str) else "", details.get("data")
