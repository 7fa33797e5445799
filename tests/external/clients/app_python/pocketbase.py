"""PocketBase: two databases, and uploads."""

import json
import zipfile
from pathlib import Path

from scenario import ADDRESS, AUTHORIZATION, DATA, INSTALLATION, PASSWORD, Scenario, contents, run, send, upload

PROGRAM = INSTALLATION / "pocketbase"
EMAIL = "admin@example.com"
RECORDS = "/api/collections/documents/records"


class PocketBase(Scenario):
    health_path = "/api/health"

    def prepare(self) -> list[str | Path]:
        if not (DATA / "data.db").exists():
            run(PROGRAM, "superuser", "create", EMAIL, PASSWORD, "--dir", DATA, "--dev=false")
        return [PROGRAM, "serve", "--dir", DATA, "--dev=false", "--http", ADDRESS]

    def log_in(self) -> None:
        session = send("/api/collections/_superusers/auth-with-password", {"identity": EMAIL, "password": PASSWORD})
        AUTHORIZATION.write_text(json.loads(session)["token"])
        fields = [{"name": "title", "type": "text"}, {"name": "file", "type": "file"}]
        send("/api/collections", {"name": "documents", "fields": fields})

    def add(self, number: int) -> None:
        upload(RECORDS, "file", "upload.txt", contents(number), title=f"item{number}")

    def check(self, number: int) -> None:
        [record] = json.loads(send(f"{RECORDS}?filter=title~'m{number}'"))["items"]
        assert send(f"/api/files/documents/{record['id']}/{record['file']}") == contents(number)

    def maintain(self) -> None:
        send("/api/backups", {"name": "all.zip"})
        with zipfile.ZipFile(DATA / "backups/all.zip") as backup:
            backup.extractall("backup")
        sql = "PRAGMA integrity_check; SELECT max(title) FROM documents"
        assert run("sqlite3", "backup/data.db", sql).split() == ["ok", "item9000"]
        send("/api/crons/__pbDBOptimize__", {})


PocketBase().main()
