import os
import re
import socket
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

for name in [name for name in os.environ if re.match("LANGSMITH_|LANGCHAIN_|PG|.*_PROXY$", name.upper())]:
    del os.environ[name]

NOBODY = 65534  # PostgreSQL refuses to run as root.


@pytest.fixture(autouse=True)
def ledger_file(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "ledger").touch()
    monkeypatch.setenv("LEDGER", str(tmp_path / "ledger"))


@pytest.fixture(scope="session")
def postgres() -> Iterator[str]:
    """Starts a PostgreSQL server on loopback, and returns its URL. POSTGRES_BIN is the directory of its programs."""
    from langgraph.checkpoint.postgres import PostgresSaver

    user = NOBODY if os.getuid() == 0 else None
    with tempfile.TemporaryDirectory(dir="/tmp") as directory, socket.socket() as probe:
        os.chown(directory, user or -1, -1)
        probe.bind(("127.0.0.1", 0))
        port, password = probe.getsockname()[1], os.urandom(16).hex()
        probe.close()
        Path(directory, "password").write_text(password)

        def run(program: str, *arguments: str) -> None:
            command = [os.path.join(os.environ.get("POSTGRES_BIN", ""), program), "-D", "data", *arguments]
            subprocess.run(command, cwd=directory, user=user, check=True, timeout=120, stdout=subprocess.DEVNULL)

        run("initdb", "--no-sync", "--no-locale", "-E", "UTF8", "-U", "pawl", "-A", "password", "--pwfile", "password")
        run("pg_ctl", "start", "-l", "log", "-o", f"-F -N 200 -h 127.0.0.1 -p {port} -k ''")
        try:
            url = f"postgresql://pawl:{password}@127.0.0.1:{port}/postgres"
            with PostgresSaver.from_conn_string(url) as saver:
                saver.setup()
            yield url
        finally:
            run("pg_ctl", "stop", "-m", "immediate")
