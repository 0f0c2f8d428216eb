"""A strict function stalls for the application's random values, and never for those of a library."""

import importlib
import shutil
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from support import eventually

import pawl

DRAW = "import uuid\ndef draw():\n    return str(uuid.uuid4())\n"
FUNCTION = "import pawl, {module}\n@pawl.function(name={name!r}, strict=True)\ndef f():\n    return {module}.draw()\n"
RECORD = {"flat_ids-1.dist-info/RECORD": "flat_ids/__init__.py,,\n"}
LIBRARY = {"flat_ids/__init__.py": DRAW}
HELPER = {"flat_helper.py": DRAW}


def inside(directory: str, files: dict[str, str]) -> dict[str, str]:
    return {f"{directory}/{path}": text for path, text in files.items()}


# Each layout has files, the module that draws, and whether the function stalls. The function is in task/flat_app.
LAYOUTS = {
    "library beside the function": (inside("task", LIBRARY | RECORD), "flat_ids", False),
    "library in a layer": (inside("layer", LIBRARY | RECORD), "flat_ids", False),
    "layer without metadata": (inside("layer", LIBRARY), "flat_ids", False),
    "library without a RECORD": (inside("task", LIBRARY | {"flat_ids-1.dist-info/METADATA": "x"}), "flat_ids", False),
    "copied typed library": (inside("task", LIBRARY | {"flat_ids/py.typed": ""}), "flat_ids", False),
    "vendored library": (inside("task/flat_app/lib", LIBRARY | RECORD), "flat_app.lib.flat_ids", False),
    "helper beside a library": (inside("task", LIBRARY | RECORD | HELPER), "flat_helper", True),
    "helper without libraries": (inside("task", HELPER), "flat_helper", True),
    "helper in a layer": (inside("layer", LIBRARY | RECORD | HELPER), "flat_helper", True),
    "helper in another project": (inside("layer", HELPER | {"pyproject.toml": ""}), "flat_helper", True),
    "own package": (inside("task/flat_app", HELPER | {"py.typed": ""}), "flat_app.flat_helper", True),
    "own distribution": (
        inside("task", HELPER | {"flat_app-1.dist-info/RECORD": "flat_app/__init__.py,,\nflat_helper.py,,\n"}),
        "flat_helper",
        True,
    ),
}


@pytest.fixture(autouse=True)
def forget_modules() -> Iterator[None]:
    yield
    for name in [name for name in sys.modules if name.startswith("flat_")]:
        del sys.modules[name]


def write(root: Path, files: dict[str, str]) -> None:
    for path, text in files.items():
        (root / path).parent.mkdir(parents=True, exist_ok=True)
        (root / path).write_text(text)


def stall_reason(client: pawl.Client) -> str:
    """Runs flat_app.f, and returns the empty string if it completes."""
    function, stalls = importlib.import_module("flat_app").f, []
    with pawl.Worker(function, client=client, on_stall=stalls.append):
        execution = client.start(function)
        eventually(lambda: stalls or execution.info().status == "COMPLETED")
    return stalls[0].message if stalls else ""


@pytest.mark.parametrize("layout", LAYOUTS)
def test_only_the_application_stalls(layout, client, tmp_path, monkeypatch):
    files, module, stalls = LAYOUTS[layout]
    write(tmp_path, files | {"task/flat_app/__init__.py": FUNCTION.format(module=module, name=tmp_path.name)})
    monkeypatch.syspath_prepend(tmp_path / "layer")
    monkeypatch.syspath_prepend(tmp_path / "task")
    reason = stall_reason(client)
    assert "flat_helper.py:3," in reason if stalls else reason == ""


@pytest.mark.parametrize("module", ["flat_ids", "flat_helper"])
def test_a_zip_application_has_the_same_rules(module, client, tmp_path, monkeypatch):
    function = {"flat_app.py": FUNCTION.format(module=module, name=tmp_path.name)}
    write(tmp_path / "app", LIBRARY | RECORD | HELPER | function)
    monkeypatch.syspath_prepend(shutil.make_archive(str(tmp_path / "app"), "zip", tmp_path / "app"))
    assert bool(stall_reason(client)) == (module == "flat_helper")


def test_nothing_is_known_about_a_directory_in_which_a_dependency_has_no_metadata(client, tmp_path, monkeypatch):
    write(tmp_path, LIBRARY | {"flat_app.py": FUNCTION.format(module="flat_ids", name=tmp_path.name)})
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setattr(sys.modules["h2"], "__file__", str(tmp_path / "h2/__init__.py"))
    assert stall_reason(client) == ""
