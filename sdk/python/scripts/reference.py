"""Prints the public API as JSON, which cmd/sdkref turns into the pages in docs/sdk.

Griffe reads the source without importing it, so the frameworks of the adapters need not be installed.
"""

import json
import re
import textwrap
from pathlib import Path

import griffe
from griffe import ParameterKind

WIDTH = 100  # Longer signatures get one line for each parameter.
PROTOCOL_METHODS = {"__call__", "__await__", "__enter__", "__aenter__", "__iter__", "__aiter__"}
# Users receive instances of these classes and their subclasses, but do not construct them.
CREATED_BY_SDK = {
    "AsyncExecution", "Attempt", "Callback", "ClusterError", "Endpoint", "EntityRef", "Execution", "ExecutionFailed",
    "Future", "InlineStep", "Mock", "Request", "RequestType", "Target",
}  # fmt: skip

package = griffe.load("pawl", search_paths=[Path(__file__).parent.parent / "src"], allow_inspection=False)


def resolve(member):
    return member.final_target if member.is_alias else member


def markdown(obj) -> str:
    """Converts a docstring in the Google style."""
    blocks = []
    for section in obj.docstring.parse("google", warnings=False) if obj.docstring else []:
        kind = section.kind.value
        if kind == "text":
            blocks.append(re.sub(r"\n\n((?: {4}.*\n*)+)", fence, section.value).strip())
        elif kind == "admonition":
            blocks.append(f"{section.title}:\n\n{section.value.description}")
        elif kind in ("returns", "yields"):
            blocks.append(f"**{kind.title()}:** " + " ".join(item.description for item in section.value))
        else:
            items = [(item.annotation if kind == "raises" else item.name, item.description) for item in section.value]
            blocks.append(bullets(kind.title(), items))
    return "\n\n".join(blocks)


def fence(indented: re.Match) -> str:
    if indented.string.count("```", 0, indented.start()) % 2:
        return indented[0]
    return f"\n\n```python\n{textwrap.dedent(indented[1]).strip()}\n```\n\n"


def bullets(title: str, items) -> str:
    return f"**{title}**\n" + "".join(
        f"\n- `{str(name).strip('()')}`: {' '.join(text.split())}" for name, text in items
    )


def parameters(function) -> list[str]:
    parts, starred, positional_only = [], False, 0
    for parameter in function.parameters:
        if parameter.name in ("self", "cls") or parameter.name.startswith("_"):
            continue
        stars = {ParameterKind.var_positional: "*", ParameterKind.var_keyword: "**"}.get(parameter.kind, "")
        if parameter.kind is ParameterKind.keyword_only and not starred:
            parts.append("*")
        starred = starred or bool(stars) or parameter.kind is ParameterKind.keyword_only
        positional_only += parameter.kind is ParameterKind.positional_only
        default = "" if stars or parameter.default is None else f" = {parameter.default}"
        parts.append(stars + typed(parameter) + default)
    if positional_only:
        parts.insert(positional_only, "/")
    return parts


def typed(obj) -> str:
    return f"{obj.name}: {obj.annotation}" if obj.annotation else obj.name


def signature(head: str, function, tail: str = "") -> str:
    parts = parameters(function)
    line = f"{head}({', '.join(parts)}){tail}"
    return line if len(line) <= WIDTH else head + "(\n" + "".join(f"    {part},\n" for part in parts) + ")" + tail


def describe_function(name: str, function, blocking: bool = False) -> dict:
    head = "".join(f"@{label}\n" for label in ("classmethod", "staticmethod") if label in function.labels)
    head += "".join(f"@{d.value}\n" for d in function.decorators if re.search("contextmanager|fixture", str(d.value)))
    head += f"async def {name}" if "async" in function.labels and not blocking else f"def {name}"
    code = "\n".join(signature(head, f, f" -> {f.returns}") for f in function.overloads or [function])
    if blocking:
        code = re.sub(r"AsyncGenerator\[(.*)\]", r"Generator[\1, None]", code)
    # The stubs in pawl.aio have the docstrings of their counterparts in pawl.
    documented = package[name] if function.parent.path == "pawl.aio" else function
    return {"name": name, "callable": True, "declarations": [{"code": code, "doc": markdown(documented)}]}


def describe_class(name: str, cls) -> dict:
    bases = [str(base) for base in cls.bases if not str(base).startswith("_")]
    code = f"class {name}({', '.join(bases)})" if bases else f"class {name}"
    if "dataclass" in cls.labels:
        code = "@dataclass\n" + code
    methods, fields, documented = [], [], []
    for member in map(resolve, cls.all_members.values()):
        if member.name.startswith("_") and member.name not in PROTOCOL_METHODS:
            continue
        if member.parent is not cls and member.parent.name in package.exports:
            continue  # The entry of the base class has it.
        if member.is_function:
            methods.append(describe_function(member.name, member))
        elif derived := re.fullmatch(r"(?:blocking|iterating)\((.+)\)", str(member.value)):
            methods.append(describe_function(member.name, cls.module[derived[1]], blocking=True))
        else:
            has_default = "dataclass" in cls.labels and member.value is not None
            fields.append(f"\n    {typed(member)}" + (f" = {member.value}" if has_default else ""))
            if member.docstring:
                documented.append((member.name, member.docstring.value))
    declarations = [{"code": code + (":" if fields else "") + "".join(fields), "doc": markdown(cls)}]
    if documented:
        declarations.append({"doc": bullets("Attributes", documented)})
    if constructor := public_constructor(cls):
        declarations.append({"code": signature(name, constructor), "doc": markdown(constructor)})
    return {"name": name, "declarations": declarations, "members": methods}


def public_constructor(cls):
    """Returns __init__, unless only the SDK calls it or the fields of a dataclass already describe it."""
    constructor = cls.all_members.get("__init__")
    if constructor is None or any(c.name in CREATED_BY_SDK for c in (cls, *cls.mro())):
        return None
    return None if "dataclass" in cls.labels and "*" not in parameters(constructor) else constructor


def describe(name: str, obj) -> dict:
    if obj.is_function:
        return describe_function(name, obj)
    if obj.is_class:
        return describe_class(name, obj)
    code = f"{name}: str" if name == "__version__" else f"{name} = {obj.value}"
    return {"name": name, "declarations": [{"code": code, "doc": markdown(obj)}]}


def describe_module(module) -> dict:
    members = {str(name): resolve(module[str(name)]) for name in module.exports}
    # Users also need the pytest fixture, and the unexported type aliases in signatures.
    unexported = {
        "pawl": [
            "_duration.Duration",
            "_client.client.Operation",
            "_settings.Settings",
            "_targets.MessageOrder",
            "_targets.OnContinue",
            "_targets.Rules",
        ],
        "pawl.testing": ["_pytest_plugin.pawl_sandbox"],
    }
    entries = [describe(name, member) for name, member in members.items() if not member.is_module]
    for path in unexported.get(module.path, []):
        entries.append(describe(package[path].name, package[path]))
        entries[-1]["declarations"].append({"doc": "The module does not export this name."})
    page = "python" + re.sub("[._]", "-", module.path.removeprefix("pawl")) + ".md"
    return {"language": "Python", "name": module.path, "page": page, "doc": markdown(module), "entries": entries}


if __name__ == "__main__":
    public = [resolve(module) for name, module in sorted(package.modules.items()) if name[0] != "_" and name != "api"]
    print(json.dumps([describe_module(module) for module in (package, *public)]))
