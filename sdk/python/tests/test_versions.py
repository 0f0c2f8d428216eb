"""The package and the manual name the versions of Python that sdk.mk tests."""

import re
import tomllib
from pathlib import Path

SDK = Path(__file__).resolve().parent.parent


def test_the_metadata_and_the_manual_name_the_tested_versions() -> None:
    [line] = re.findall(r"(?m)^PYTHON_VERSIONS = (.*)", (SDK / "sdk.mk").read_text())
    versions = line.split()
    project = tomllib.loads((SDK / "pyproject.toml").read_text())["project"]
    assert re.findall(r"Python :: (\S+)", " ".join(project["classifiers"])) == versions
    assert project["requires-python"] == f">={versions[0]}"
    assert f"is tested on {versions[0]} to {versions[-1]}." in (SDK.parent.parent / "docs/python.md").read_text()
