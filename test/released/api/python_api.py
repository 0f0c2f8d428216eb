"""Prints one line for each breaking change in the package pawl. Usage: python_api.py OLD_SRC NEW_SRC."""

import sys

import griffe


def load(directory: str) -> griffe.Object | griffe.Alias:
    package = griffe.load(
        "pawl", search_paths=[directory], try_relative_path=False, allow_inspection=False, resolve_aliases=True
    )
    del package["api"]  # buf checks the schemas from which this code is generated.
    return package


def is_implementation_detail(change: griffe.Breakage) -> bool:
    if isinstance(change.old_value, griffe.Parameter):
        return change.old_value.name.startswith("_")
    # griffe treats the right side of `self.name = ...` in a constructor as the value of a public constant.
    return change.kind is griffe.BreakageKind.ATTRIBUTE_CHANGED_VALUE and change.obj.labels == {"instance-attribute"}


def main(old: str, new: str) -> None:
    for change in griffe.find_breaking_changes(load(old), load(new)):
        if not is_implementation_detail(change):
            parameters = [
                value for value in (change.old_value, change.new_value) if isinstance(value, griffe.Parameter)
            ]
            suffix = f"({parameters[0].name})" if parameters else ""
            print(f"{change.obj.path}{suffix}: {change.kind.value}")


if __name__ == "__main__":
    main(*sys.argv[1:])
