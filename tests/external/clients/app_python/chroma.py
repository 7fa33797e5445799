"""Chroma: a database, and vector indexes in files of their own."""

import json
import os
import shutil
import subprocess
from pathlib import Path

from scenario import ADDRESS, DATA, INSTALLATION, PORT, Scenario, check_database, expect_vacuum, run, send, wait_until

PROGRAM = INSTALLATION / "bin/chroma"
COLLECTIONS = "/api/v2/tenants/default_tenant/databases/default_database/collections"


def collection() -> str:
    return f"{COLLECTIONS}/{json.loads(send(f'{COLLECTIONS}/notes'))['id']}"


def vectors(numbers: range) -> dict[str, object]:
    return {
        "ids": [str(number) for number in numbers],
        "embeddings": [[number, number % 7, number % 13] for number in numbers],
        "documents": [f"item{number}" for number in numbers],
    }


def server(directory: Path, port: int) -> list[str | Path]:
    return [PROGRAM, "run", "--path", directory, "--host", "127.0.0.1", "--port", str(port)]


def search(number: int, address: str = ADDRESS) -> None:
    """Finds a document by its vector, and by its text."""
    path, text = collection(), f"item{number}"
    nearest = {"query_embeddings": vectors(range(number, number + 1))["embeddings"], "n_results": 1}
    assert json.loads(send(f"{path}/query", nearest, address=address))["documents"] == [[text]]
    containing = {"where_document": {"$contains": text}}
    assert text in json.loads(send(f"{path}/get", containing, address=address))["documents"]


class Chroma(Scenario):
    health_path = "/api/v2/heartbeat"

    def prepare(self) -> list[str | Path]:
        return server(DATA, PORT)

    def set_up(self) -> None:
        send(COLLECTIONS, {"name": "notes"})
        # After 1,000 vectors, Chroma writes the index, and deletes the vectors from its database.
        send(f"{collection()}/add", vectors(range(-100, 1000)))

    def log_in(self) -> None:
        """Chroma has no logins."""

    def add(self, number: int) -> None:
        send(f"{collection()}/add", vectors(range(number, number + 1)))

    def check(self, number: int) -> None:
        search(number)
        search(number % 1000)

    def maintain(self) -> None:
        with expect_vacuum(DATA / "chroma.sqlite3"):
            assert "complete" in run(PROGRAM, "vacuum", "--path", DATA, "--force")
        # Chroma has no backup command. A backup is a copy of the directory, taken while nothing writes.
        backup, address = Path("backup"), f"127.0.0.1:{PORT + 1}"
        shutil.copytree(DATA, backup)
        check_database(backup / "chroma.sqlite3", "embeddings WHERE embedding_id = '9000'")
        with subprocess.Popen(server(backup, PORT + 1)) as restored:
            try:
                wait_until(lambda: send(self.health_path, address=address))
                for number in [0, 1000, 9000]:
                    search(number, address)
            finally:
                restored.kill()


os.environ["ANONYMIZED_TELEMETRY"] = "false"
Chroma().main()
