"""Converts between Python values and the JSON objects that the server stores. See docs/internals/protocol.md."""

import contextlib
import dataclasses
import functools
import hashlib
import inspect
import json
import operator
import os
import re
import sysconfig
import traceback
import typing
from collections.abc import Callable, Iterable, Iterator
from datetime import date, datetime
from decimal import Decimal
from pathlib import Path
from typing import Annotated, Any, NotRequired
from uuid import UUID

from pydantic import BaseModel, ConfigDict, Field, PydanticUserError, TypeAdapter, ValidationError, with_config
from pydantic_core import to_jsonable_python
from typing_extensions import TypedDict

from pawl._errors import PayloadError
from pawl._values.comparison import MISSING, Comparison
from pawl._values.identity import is_identical
from pawl._values.shape import is_record, shape_of
from pawl._values.tags import TAGS_KEY, Number, locate, restore

MAX_PAYLOAD = 10 << 20
MASKED_KEY = "_masked"  # The server masks a member with this name for everyone except workers.
MASKED_VALUE = '"***"'  # the JSON that replaces a masked value
_MAX_MESSAGE = 4096
_VALIDATED_INPUT = re.compile(r"(\[type=\w+), input_value=.*")  # in the text of a pydantic validation error
_RESULT_KEY = re.compile(r'\s*\{\s*"result"\s*:')
_LONG_NUMBER = re.compile(r"[:,\[]\s*-?[\d.]{17}|\d[eE][-+]?\d{3}\s*[,}\]]")  # A float may not hold it.
# These validation errors do not depend on the process, the time or the file system.
_STRUCTURAL_ERRORS = ("_type", "_parsing", "missing", "literal_error", "enum", "int_from_float", "extra_forbidden")
_MAX_TAG_ROUNDS = 32  # Each round resolves one level of nested ambiguous types.
_MAX_CAUSES = 8
_MAX_SEARCH_DEPTH = 32
_PACKAGE = str(Path(__file__).parent) + os.sep
_LIBRARIES = tuple(sysconfig.get_path(name) + os.sep for name in ("stdlib", "purelib", "platlib"))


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


def _encoder(default: Callable[[Any], Any], canonical: bool) -> Callable[[Any, Any], Iterable[str]]:
    """Returns a JSON encoder, which takes a value and 0, and returns the chunks of the text.

    It reuses CPython's C encoder, which JSONEncoder.encode creates again in each call.
    """
    if (make := getattr(json.encoder, "c_make_encoder", None)) is None:
        return json.JSONEncoder(
            ensure_ascii=canonical, allow_nan=canonical, sort_keys=canonical, separators=(",", ":"), default=default
        ).iterencode
    quote = json.encoder.encode_basestring_ascii if canonical else json.encoder.encode_basestring
    # The arguments are markers, default, encoder, indent, two separators, sort_keys, skipkeys and allow_nan.
    chunks = make(None, default, quote, None, ":", ",", canonical, False, canonical)
    return typing.cast(Callable[[Any, Any], Iterable[str]], chunks)


_chunks = _encoder(_jsonable, canonical=False)
_canonical_chunks = _encoder(_ordered, canonical=True)


def _dumps(value: Any) -> str:
    return "".join(_chunks(value, 0))


def _canonical(value: Any) -> str:
    return "".join(_canonical_chunks(value, 0))


def to_json(value: Any) -> str:
    try:
        try:
            return "".join(_chunks(value, 0))
        except TypeError:  # The json module rejects keys such as dates and UUIDs.
            return _dumps(_jsonable(value))
    except (TypeError, ValueError, RecursionError) as error:
        raise PayloadError(f"the value is not JSON: {_culprit(value)}{error}") from None


def _culprit(value: Any) -> str:
    """Returns the field and the type of the first part of a value that is not JSON."""
    path: list[Any] = []
    owner = ""
    for _ in range(_MAX_SEARCH_DEPTH):
        items: Any = enumerate(value) if isinstance(value, list | tuple) else ()
        if isinstance(value, dict):
            items = value.items()
        elif is_record(type(value)):
            owner = f"type {type(value).__name__}, "
            items = [(f.name, getattr(value, f.name, None)) for f in shape_of(type(value)).members[0].fields]
        if (found := next((item for item in items if not _is_json(item[1])), None)) is None:
            break
        path.append(found[0])
        value = found[1]
    return f"{owner}{locate(tuple(path))}{type(value).__name__}: "


def _is_json(value: Any) -> bool:
    try:
        _dumps(_jsonable(value))
    except (TypeError, ValueError, RecursionError):
        return False
    return True


def size_of(text: str) -> int:
    try:
        return len(text) if text.isascii() else len(text.encode())
    except UnicodeEncodeError as error:
        raise PayloadError(f"the value is not JSON: a string is not valid Unicode ({error.reason})") from None


def _bounded(text: str) -> str:
    if (size := size_of(text)) > MAX_PAYLOAD:
        raise TooLarge(f"the JSON has {size} bytes; at most {MAX_PAYLOAD} are allowed")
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
    if wrap_all and isinstance(value, dict) and TAGS_KEY in value:
        raise PayloadError(f"the key {TAGS_KEY} of the dict is reserved")
    if text[0] != "{" or (wrap_all and text[2:8] == "result" and _sole_result(text) is not None):
        text = '{"result":' + text + "}"
    return text if text.isascii() and len(text) <= MAX_PAYLOAD else _bounded(text)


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
        return digest("".join(_canonical_chunks(value, 0)))
    except (TypeError, ValueError):  # The keys cannot be compared or are not strings.
        return digest(_canonical(json.loads(text)))


def _is_bare(text: str) -> bool:
    """Reports whether a payload certainly has neither type tags nor a wrapper, as most payloads do."""
    if "." in text and TAGS_KEY in text:  # The search for one character is much faster.
        return False
    return (text[:2] == '{"' and text[2:3] != "r") or not _RESULT_KEY.match(text)


def _unwrapped(text: str) -> str | None:
    inner = _sole_result(text)
    return None if inner is None or (inner[0] == "{" and _sole_result(inner) is None) else inner


def _split_tags(text: str) -> tuple[str, dict[str, Any]]:
    """Returns a payload without its type tags, and the tags."""
    if TAGS_KEY not in text or not isinstance((data := json.loads(text)).get(TAGS_KEY), dict):
        return text, {}
    tags = data.pop(TAGS_KEY)
    return _dumps(data), tags


class LossyValue(PayloadError):
    """A value would not arrive as it was sent. text is its plain JSON, which a call may already have recorded."""

    text = ""


class TooLarge(PayloadError):
    """A payload exceeds the server's limit."""


class _WrongStructure(PayloadError):
    """A payload does not fit its type in any process."""


def _mismatch(error: ValidationError, name: str) -> PayloadError:
    """Names the fields, but not their values, which may be secret."""
    problems = [
        f"field {'.'.join(map(str, item['loc']))}: {item['msg']}" if item["loc"] else item["msg"]
        for item in error.errors(include_url=False, include_input=False)[:5]
    ]
    structural = all(item["type"].endswith(_STRUCTURAL_ERRORS) for item in error.errors())
    return (_WrongStructure if structural else PayloadError)(f"{'; '.join(problems)} (in {name})")


class Decoder:
    """Decodes payloads into one type, and encodes values so that they are decoded unchanged."""

    __slots__ = ("_adapter", "_has_decimals", "_is_plain", "_validate", "defaults", "shape")

    def __init__(self, annotation: Any) -> None:
        self._adapter: TypeAdapter[Any] | None = None
        self._validate: Callable[[str], Any] = json.loads
        if annotation is None or annotation is type(None):
            self._validate = lambda _: None
        elif annotation is not Any and annotation is not object:
            self._adapter = TypeAdapter(annotation)
            self._validate = self._adapter.validator.validate_json
        self.shape = shape_of(annotation)
        self.defaults: dict[str, Any] = {}  # of the parameters, if the type describes a signature
        self._is_plain = self.shape.is_plain
        self._has_decimals = any(m.cls is Decimal for shape in self.shape.reachable for m in shape.members)

    def exact(self, text: str) -> Any:
        """Decodes JSON that is neither wrapped nor tagged."""
        return self._convert(text or "{}", {})

    def decode(self, text: str) -> Any:
        if _is_bare(text):
            return self._convert(text or "{}", {})
        text, tags = _split_tags(text)
        inner = _unwrapped(text)
        if inner is None:
            return self._convert(text or "{}", tags)
        try:
            return self._convert(inner, tags)
        except PayloadError:
            if not tags:
                with contextlib.suppress(PayloadError):
                    return self.exact(text)  # A JSON workflow or another worker does not wrap its objects.
            raise

    def parse(self, text: str) -> Any:
        """Returns the plain JSON data from which decode builds the value."""
        data = decoder_of(Any).decode(text)
        wrapped = not isinstance(data, dict) and any(f.name == "result" for m in self.shape.members for f in m.fields)
        return {"result": data} if wrapped else data

    def encode(self, value: Any, *, must_fit: bool = False, raw: bool = False) -> str:
        """Returns a payload that decodes to the value, or raises a PayloadError.

        A value that cannot be decoded at all is left for the reader to report, unless must_fit is set. With raw,
        the validators in Annotated may convert the value in any way, because it comes from outside.
        """
        text = encode(value)
        if self._is_plain and not must_fit:
            return text
        received, problem = self._try_decode(text, must_fit)
        if received is not MISSING and (self._is_plain or is_identical(value, received, self.shape)):
            return text
        tagged, received, problem, conversion = self._add_tags(value, text, received, problem, must_fit)
        if conversion and not problem and not raw:  # A normalization is harmless if a second one changes nothing.
            again = encode(received)
            problem = self._add_tags(received, again, *self._try_decode(again, False), False)[3]
        if problem:
            error = LossyValue(problem)
            error.text = text
            raise error
        return tagged

    def _try_decode(self, text: str, must_fit: bool) -> tuple[Any, str]:
        """Returns the decoded value, or MISSING. With must_fit, it also describes a wrong structure."""
        try:
            return self.decode(text), ""
        except Exception as error:  # A validator may raise anything.
            return MISSING, str(error) if must_fit and isinstance(error, _WrongStructure) else ""

    def _add_tags(
        self, value: Any, plain: str, received: Any, problem: str, must_fit: bool
    ) -> tuple[str, Any, str, str]:
        """Adds tags while they help. received and problem are the outcome of decoding the plain text.

        Returns the payload, its decoded value, and the problem and conversion if any.
        """
        text = plain
        tags: dict[str, str] = {}
        data = MISSING
        for number in range(_MAX_TAG_ROUNDS):
            if number:
                received, mismatch = self._try_decode(text, must_fit)
                problem = problem or mismatch
            if received is not MISSING and self._is_plain:
                return text, received, "", ""
            found = Comparison(value, received, self.shape)
            if received is not MISSING:
                problem = found.problem
            if found.tags.items() <= tags.items():
                break
            tags |= found.tags
            data = json.loads(to_json(value)) if data is MISSING else data
            _add_subclass_fields(data, found)
            body = encode(data)[:-1]
            text = _bounded(f'{body}{"" if body == "{" else ","}"{TAGS_KEY}":{_dumps(tags)}}}')
        return (plain, received, problem, "") if received is MISSING else (text, received, problem, found.conversion)

    def _convert(self, text: str, tags: dict[str, Any]) -> Any:
        try:
            if tags and self._adapter is not None:
                return self._adapter.validate_python(restore(json.loads(text), self.shape, tags), strict=False)
            if self._has_decimals and _LONG_NUMBER.search(f"[{text}]"):
                text = json.dumps(restore(json.loads(text, parse_float=Number), self.shape, {}))
            return self._validate(text)
        except ValidationError as error:
            raise _mismatch(error, self.shape.name) from None


def _add_subclass_fields(data: Any, found: Comparison) -> None:
    """Completes the JSON of subclass instances, of which pydantic writes only the fields of the declared class."""
    for path, instance in found.subclassed.items():
        with contextlib.suppress(LookupError, TypeError, AttributeError):  # A serializer has changed the structure.
            functools.reduce(operator.getitem, path, data).update(json.loads(to_json(instance)))


class _Arguments(Decoder):
    """Decodes an input into arguments by name. Go and TypeScript pass one value, which a sole parameter receives."""

    __slots__ = ("_named_prefixes", "_optional", "_record_keys", "_sole")

    def __init__(self, annotation: Any, optional: bool) -> None:
        super().__init__(annotation)
        fields = self.shape.members[0].fields
        self._sole, self._optional = fields[0].name if len(fields) == 1 else "", optional
        records = [member for member in fields[0].shape.members if member.has_fields] if self._sole else []
        self._record_keys = {key for m in records for f in m.fields for key in f.input_keys} if records else None
        # An object with one of these prefixes certainly maps names to arguments.
        self._named_prefixes: tuple[str, ...] = ("",)
        if self._record_keys is not None:
            self._named_prefixes = () if self._sole in self._record_keys else (f'{{"{self._sole}":',)

    def decode(self, text: str) -> Any:
        if text.startswith(self._named_prefixes) and _is_bare(text):
            return self._convert(text or "{}", {})
        text, tags = _split_tags(text)
        return self._convert(self._by_name(text, False), tags)

    def parse(self, text: str, strict: bool = False) -> Any:
        return json.loads(self._by_name(_split_tags(text)[0], strict))

    def _by_name(self, text: str, strict: bool) -> str:
        text = text or "{}"
        if (inner := _unwrapped(text)) is not None:
            if inner[0] != "{":
                return f'{{"{self._sole}":{inner}}}' if self._sole else text
            text = inner
        return f'{{"{self._sole}":{text}}}' if self._is_whole(text, strict) else text

    def _is_whole(self, text: str, strict: bool) -> bool:
        """Reports whether the object is the value of the sole parameter, and not a mapping of names to arguments."""
        fields = self._record_keys
        if fields is None or text.startswith(self._named_prefixes):
            return False
        data = json.loads(text)
        if self._sole in data:  # The parameter may have the name of one of its own fields.
            return self._sole in fields and not isinstance(data[self._sole], dict | list | None)
        if not fields.isdisjoint(data):
            return True
        renamed = strict and len(data) == 1 and all(isinstance(v, dict) and fields & v.keys() for v in data.values())
        return not self._optional and not renamed


_decoders: dict[Any, Decoder] = {}
_MAX_DECODERS = 1024


def decoder_of(annotation: Any) -> Decoder:
    # Unions with the same members are equal, but their order decides between ambiguous members.
    key = annotation if annotation is None or isinstance(annotation, type) else (annotation, repr(annotation))
    try:
        return _decoders[key]
    except TypeError:  # The annotation is not hashable.
        return Decoder(annotation)
    except KeyError:
        if len(_decoders) >= _MAX_DECODERS:
            _decoders.clear()
        decoder = _decoders[key] = Decoder(annotation)
        return decoder


def encode_signal(value: Any) -> str:
    """Encodes a signal for a receiver that declares the value's own class."""
    if is_record(type(value)) or type(value) is datetime:
        with contextlib.suppress(PydanticUserError):
            return decoder_of(type(value)).encode(value)
    return encode(value)


class Signature:
    """The parameters and the result type of a step or a function."""

    def __init__(self, body: Callable[..., Any], name: str) -> None:
        self._name = name
        self._signature = inspect.signature(body)
        self._names: list[str] = []
        self._positional = 0
        self._variadic = False
        try:
            hints = typing.get_type_hints(body, include_extras=True)
            self.result = decoder_of(hints.get("return", Any))
            defaults = {p.name: p.default for p in self._signature.parameters.values() if p.default is not p.empty}
            self.input = _Arguments(self._describe(hints), bool(defaults))
            self.input.defaults = defaults
        except (NameError, PydanticUserError) as error:
            problem = str(error).split(". ")[0]
            raise TypeError(f"{name}: its annotations must be JSON types that its module defines: {problem}") from None

    def _describe(self, hints: dict[str, Any]) -> Any:
        """Returns a TypedDict with one key for each parameter."""
        fields, config = {}, ConfigDict(extra="ignore")
        for name, parameter in self._signature.parameters.items():
            if parameter.kind is parameter.VAR_KEYWORD:
                config, self._variadic = ConfigDict(extra="allow"), True
                continue
            if parameter.kind in (parameter.VAR_POSITIONAL, parameter.POSITIONAL_ONLY):
                raise TypeError(f"{self._name}: arguments are stored by name, so {parameter} cannot be positional-only")
            hint = hints.get(name, Any)
            if isinstance(parameter.default, UUID | date):  # It may differ between processes, so it is recorded.
                hint = Annotated[hint, Field(default_factory=functools.partial(getattr, parameter, "default"))]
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
        arguments = dict(zip(self._names, args))  # noqa: B905  # The keyword would double the time.
        return arguments | kwargs if kwargs else arguments

    def arguments(self, text: str) -> dict[str, Any]:
        """Decodes an input, and ignores unknown keys."""
        arguments: dict[str, Any] = self.input.decode(text)
        return arguments

    def unknown_keys(self, text: str) -> list[str]:
        """Returns the keys of an input that no parameter receives."""
        data = {} if self._variadic else self.input.parse(text, strict=True)
        return [] if data == {"result": None} else [key for key in data if key not in self._names]


def shorten(text: str) -> str:
    """Returns valid Unicode of a bounded length."""
    return (text if len(text) <= _MAX_MESSAGE else text[:_MAX_MESSAGE] + "…").encode(errors="replace").decode()


@functools.singledispatch
def error_text(error: BaseException) -> str:
    """Returns str(error). An adapter registers another implementation for an error that quotes a payload."""
    return str(error)


def message_of(error: BaseException) -> str:
    """Returns the message to store. It omits the values in validation errors, which maskedFields could not mask."""
    try:
        return shorten(_VALIDATED_INPUT.sub(r"\1]", error_text(error)))
    except Exception:
        return type(error).__name__


def explain(error: BaseException) -> str:
    """Returns an exception's type, its message, its causes, and its place in the application."""
    return shorten(f"{type(error).__name__}: {message_of(error)}{describe_causes(error)}{location(frames_of(error))}")


def location(frames: list[traceback.FrameSummary]) -> str:
    """Returns a suffix for a message that names the application's innermost frame, if there is one."""
    own = [frame for frame in frames if is_application_file(frame.filename)]
    return f" (at {Path(own[-1].filename).name}:{own[-1].lineno} in {own[-1].name})" if own else ""


def frames_of(error: BaseException) -> list[traceback.FrameSummary]:
    """Returns the frames of an exception's traceback without those of the SDK, outermost first."""
    frames = traceback.StackSummary.extract(traceback.walk_tb(error.__traceback__), lookup_lines=False)
    return [frame for frame in frames if not frame.filename.startswith(_PACKAGE)]


def is_application_file(path: str) -> bool:
    return not path.startswith(_LIBRARIES) and not path.startswith(_PACKAGE)


def is_library(frame: traceback.FrameSummary) -> bool:
    return frame.filename.startswith(_LIBRARIES)


def causes_of(error: BaseException) -> Iterator[BaseException]:
    """Yields the exceptions that a traceback shows with this one, nearest first."""
    chain = [error]
    for item in chain:
        cause = item.__cause__ if item.__suppress_context__ else item.__context__
        for inner in (*(item.exceptions if isinstance(item, BaseExceptionGroup) else ()), cause):
            if inner is not None and len(chain) <= _MAX_CAUSES and not any(inner is seen for seen in chain):
                chain.append(inner)
                yield inner


def describe_causes(error: BaseException) -> str:
    """Returns a suffix for a message that lists the causes of an exception."""
    return "".join(f"; caused by {type(cause).__name__}: {message_of(cause)}" for cause in causes_of(error))


def error_details(output: str) -> tuple[str, str, Any]:
    """Returns the type, message and data in the output of a failure. Other workers may report any output."""
    details = json.loads(output or "{}").get("error")
    if not isinstance(details, dict):
        return "", "", None
    kind, message = details.get("type"), details.get("message")
    return kind if isinstance(kind, str) else "", message if isinstance(message, str) else "", details.get("data")
