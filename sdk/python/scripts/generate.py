"""Generates src/pawl/api/v1 from the schemas in proto/api. With --check, it only compares the files."""

import sys
import tempfile
from importlib import resources
from pathlib import Path

from grpc_tools import protoc

SDK = Path(__file__).resolve().parent.parent
SCHEMAS = SDK.parent.parent / "proto"
OUTPUT = SDK / "src/pawl/api/v1"


def read(directory: Path) -> dict[str, bytes]:
    return {path.name: path.read_bytes() for path in directory.glob("*_pb2.py*")}


def generate() -> dict[str, bytes]:
    # The schemas import each other as pawl/api/v1/NAME.proto, so the modules become a subpackage of the SDK.
    names = sorted(f"pawl/api/v1/{path.name}" for path in SCHEMAS.glob("api/v1/*.proto"))
    includes = [f"-Ipawl={SCHEMAS}", f"-I{resources.files('grpc_tools') / '_proto'}"]
    with tempfile.TemporaryDirectory() as out:
        if protoc.main(["protoc", *includes, f"--python_out={out}", f"--pyi_out={out}", *names]):
            sys.exit("protoc failed")
        return {name: fix_stub(text) for name, text in read(Path(out, "pawl/api/v1")).items()}


def fix_stub(text: bytes) -> bytes:
    """Deletes the constructor parameter of a field that is named self, which is a syntax error."""
    return text.replace(b", self: bool = ...", b"")


def main() -> None:
    want, have = generate(), read(OUTPUT)
    stale = sorted(name for name in want.keys() | have.keys() if want.get(name) != have.get(name))
    if stale and "--check" in sys.argv:
        sys.exit(f"generated code is out of date; run make python-sdk-generate: {' '.join(stale)}")
    for name in stale:
        if name in want:
            (OUTPUT / name).write_bytes(want[name])
        else:
            (OUTPUT / name).unlink()


if __name__ == "__main__":
    main()
