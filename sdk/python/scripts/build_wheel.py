"""Builds the wheel of a release, and prints its path. Usage: build_wheel.py VERSION DIRECTORY"""

import re
import shutil
import sys
import tempfile
from pathlib import Path

from hatchling.builders.wheel import WheelBuilder
from packaging.version import InvalidVersion, Version

SDK = Path(__file__).resolve().parent.parent


def python_version(semantic: str) -> str:
    """Converts a semantic version. A suffix that Python does not know becomes the local part of a prerelease."""
    try:
        return str(Version(semantic))
    except InvalidVersion:
        release, *suffix = re.split(r"[-+]+", semantic)
        return str(Version(f"{release}.dev0+{'.'.join(suffix)}"))


def main(version: str, directory: str) -> None:
    with tempfile.TemporaryDirectory() as work:
        shutil.copytree(SDK / "src", Path(work, "src"), ignore=shutil.ignore_patterns("__pycache__"))
        for source in (SDK / "pyproject.toml", SDK / "README.md", SDK.parent.parent / "LICENSE"):
            shutil.copy(source, work)
        Path(work, "src/pawl/_version.py").write_text(f'__version__ = "{python_version(version)}"\n')
        for path in WheelBuilder(work).build(directory=str(Path(directory).resolve()), versions=["standard"]):
            print(Path(directory, Path(path).name))


if __name__ == "__main__":
    main(*sys.argv[1:])
