"""Checks at import that the installed framework has the features that an adapter needs."""

import functools
import importlib
import importlib.metadata
from collections.abc import Iterable


def require(distribution: str, tested: str, names: Iterable[str]) -> None:
    """Raises ImportError unless all names exist. A name has the form "module:Class.attribute"."""
    if missing := [name for name in names if not _exists(name)]:
        raise incompatible(distribution, tested, ", ".join(name.replace(":", ".") for name in missing))


def incompatible(distribution: str, tested: str, missing: str) -> ImportError:
    """Returns the error for a framework that is not installed or lacks a feature."""
    advice = f"Pawl's adapter was tested with {distribution} {tested}, so install that version"
    try:
        return ImportError(f"{distribution} {importlib.metadata.version(distribution)} lacks {missing}; {advice}")
    except importlib.metadata.PackageNotFoundError:
        return ModuleNotFoundError(f"{distribution} is not installed; {advice}")


def _exists(name: str) -> bool:
    module, _, path = name.partition(":")
    *owners, attribute = path.split(".")
    try:
        owner = functools.reduce(getattr, owners, importlib.import_module(module))
    except (ImportError, AttributeError):
        return False
    return not attribute or hasattr(owner, attribute) or attribute in getattr(owner, "__dataclass_fields__", ())
