"""Chroma: a database, and vector indexes in files of their own. Chroma has no logins and no backup command."""

import json
import os
from pathlib import Path

from scenario import DATA, INSTALLATION, PORT, Scenario, run, send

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


class Chroma(Scenario):
    health_path = "/api/v2/heartbeat"

    def prepare(self) -> list[str | Path]:
        return [PROGRAM, "run", "--path", DATA, "--host", "127.0.0.1", "--port", str(PORT)]

    def log_in(self) -> None:
        send(COLLECTIONS, {"name": "notes"})
        # After 1,000 vectors, Chroma writes the index, and deletes the vectors from its database.
        send(f"{collection()}/add", vectors(range(-100, 1000)))

    def add(self, number: int) -> None:
        send(f"{collection()}/add", vectors(range(number, number + 1)))

    def check(self, number: int) -> None:
        for wanted in [number, number % 1000]:
            query = {"query_embeddings": vectors(range(wanted, wanted + 1))["embeddings"], "n_results": 1}
            assert json.loads(send(f"{collection()}/query", query))["documents"] == [[f"item{wanted}"]]

    def maintain(self) -> None:
        assert "complete" in run(PROGRAM, "vacuum", "--path", DATA, "--force")


os.environ["ANONYMIZED_TELEMETRY"] = "false"
Chroma().main()
