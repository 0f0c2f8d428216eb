"""Distinguishes the application's modules from libraries, also if they share a directory as in AWS Lambda."""

import csv
import enum
import functools
import inspect
import os
import sys
from collections.abc import Mapping
from dataclasses import dataclass
from importlib import metadata
from types import FrameType
from typing import Any

from pawl._replay.invocation import current_invocation

_MAX_CACHED = 4096  # files or directories
# Every installation has these packages. If one has no metadata, other libraries in its directory may have none either.
_REQUIRED_PACKAGES = ("pawl", "pydantic", "h2")
_PROJECT_FILES = ("pyproject.toml", "setup.py")


class Owner(enum.Enum):
    APPLICATION = enum.auto()
    LIBRARY = enum.auto()
    UNKNOWN = enum.auto()


@dataclass(frozen=True)
class _Installed:
    """The distributions that an installer has recorded in one directory."""

    distributions: Mapping[str, int]  # The keys are module paths without a suffix, and the values identify a RECORD.
    incomplete: bool  # A distribution has lost its RECORD.


def owner_of(frame: FrameType) -> Owner:
    """Classifies the code of a frame, relative to the function that is running."""
    invocation = current_invocation.get()
    body = None if invocation is None else invocation.code.body
    package, file = module_of(frame).partition(".")[0], frame.f_code.co_filename
    in_own_package = package == str(getattr(body, "__module__", "")).partition(".")[0]
    if package in sys.stdlib_module_names or "site-packages" in file or "dist-packages" in file:
        return Owner.APPLICATION if in_own_package else Owner.LIBRARY  # The application may be installed too.
    if not (directories := _directories(frame.f_globals)):
        return Owner.APPLICATION
    return _classify(frame.f_globals["__file__"], directories, _file_of(body), in_own_package)


def module_of(frame: FrameType) -> str:
    return str(frame.f_globals.get("__name__", ""))


@functools.lru_cache(_MAX_CACHED)
def _classify(file: str, directories: tuple[str, ...], function_file: str, in_own_package: bool) -> Owner:
    for directory in directories:
        distributions = _installed(directory).distributions
        if (distribution := distributions.get(_stem(file))) is not None:
            return Owner.APPLICATION if distribution == distributions.get(_stem(function_file)) else Owner.LIBRARY
    root = directories[-1]
    foreign = [path for path in directories if not os.path.abspath(function_file).startswith(os.path.join(path, ""))]
    # py.typed marks a package that is distributed separately, unless it is a top-level package of a source tree.
    own = directories[-2:] if _is_source_tree(root) else ()
    if any(os.path.exists(os.path.join(path, "py.typed")) for path in foreign if path not in own):
        return Owner.UNKNOWN
    if in_own_package:
        return Owner.APPLICATION
    if _has_unrecorded_libraries(root):
        return Owner.UNKNOWN
    if root not in foreign or not function_file or _installed(root).distributions or _is_source_tree(root):
        return Owner.APPLICATION
    return Owner.UNKNOWN


def _has_unrecorded_libraries(root: str) -> bool:
    installed = _installed(root)
    modules = [vars(sys.modules[name]) for name in _REQUIRED_PACKAGES if name in sys.modules]
    files = [module["__file__"] for module in modules if _directories(module)[-1:] == (root,)]
    return installed.incomplete or any(_stem(file) not in installed.distributions for file in files)


def _is_source_tree(root: str) -> bool:
    project = os.path.dirname(root) if os.path.basename(root) == "src" else root
    return any(os.path.exists(os.path.join(project, name)) for name in _PROJECT_FILES)


@functools.lru_cache(_MAX_CACHED)
def _installed(directory: str) -> _Installed:
    """Reads the *.dist-info/RECORD files of a directory or a zip archive."""
    distributions: dict[str, int] = {}
    incomplete = False
    try:
        for index, distribution in enumerate(metadata.distributions(path=[directory])):
            if (record := distribution.read_text("RECORD")) is None:
                incomplete |= any(map(distribution.read_text, ("METADATA", "installed-files.txt")))
                continue
            paths = (row[0] for row in csv.reader(record.splitlines()) if row and row[0].endswith(".py"))
            distributions.update((_stem(os.path.join(directory, path)), index) for path in paths)
    except Exception:  # Damaged metadata must not raise an exception in function code.
        incomplete = True
    return _Installed(distributions, incomplete)


def _directories(namespace: Mapping[str, Any]) -> tuple[str, ...]:
    """Returns the directory of a module and its ancestors, up to the entry of sys.path that contains the module."""
    if not isinstance(file := namespace.get("__file__"), str):
        return ()
    return _ancestors(file, str(getattr(namespace.get("__spec__"), "parent", "")))


@functools.lru_cache(_MAX_CACHED)
def _ancestors(file: str, package: str) -> tuple[str, ...]:
    directories = [os.path.dirname(os.path.abspath(file))]
    for _ in filter(None, package.split(".")):
        directories.append(os.path.dirname(directories[-1]))
    return tuple(directories)


def _file_of(body: Any) -> str:
    while isinstance(body := inspect.unwrap(body), functools.partial):
        body = body.func
    return str(getattr(body, "__globals__", {}).get("__file__") or "")


def _stem(file: str) -> str:
    """Removes the suffix, because a deployment may contain only compiled modules."""
    return os.path.splitext(os.path.abspath(file))[0]
