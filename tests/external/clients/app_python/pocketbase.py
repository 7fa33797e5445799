"""PocketBase: two databases, and uploads."""

import json
import zipfile
from pathlib import Path

from scenario import (
    ADDRESS,
    AUTHORIZATION,
    DATA,
    INSTALLATION,
    PASSWORD,
    Scenario,
    check_database,
    contents,
    expect_vacuum,
    run,
    send,
    upload,
)

PROGRAM = INSTALLATION / "pocketbase"
EMAIL = "admin@example.com"
RECORDS = "/api/collections/documents/records"


class PocketBase(Scenario):
    health_path = "/api/health"

    def prepare(self) -> list[str | Path]:
        if not (DATA / "data.db").exists():
            run(PROGRAM, "superuser", "create", EMAIL, PASSWORD, "--dir", DATA, "--dev=false")
        return [PROGRAM, "serve", "--dir", DATA, "--dev=false", "--http", ADDRESS]

    def set_up(self) -> None:
        self.log_in()
        fields = [{"name": "title", "type": "text"}, {"name": "file", "type": "file"}]
        send("/api/collections", {"name": "documents", "fields": fields})

    def log_in(self) -> None:
        session = send("/api/collections/_superusers/auth-with-password", {"identity": EMAIL, "password": PASSWORD})
        AUTHORIZATION.write_text(json.loads(session)["token"])

    def add(self, number: int) -> None:
        upload(RECORDS, "file", "upload.txt", contents(number), title=f"item{number}")

    def check(self, number: int) -> None:
        [record] = json.loads(send(f"{RECORDS}?filter=title~'m{number}'"))["items"]
        assert send(f"/api/files/documents/{record['id']}/{record['file']}") == contents(number)

    def maintain(self) -> None:
        # PocketBase vacuums only its log database, when logging is turned off.
        with expect_vacuum(DATA / "auxiliary.db"):
            send("/api/settings", {"logs": {"maxDays": 0}}, method="PATCH")
        # The backup opens and closes the database files, which releases PocketBase's POSIX locks on any file system.
        # No other process may open the databases afterwards.
        send("/api/backups", {"name": "all.zip"})
        with zipfile.ZipFile(DATA / "backups/all.zip") as backup:
            backup.extractall("backup")
        check_database("backup/data.db", "documents WHERE title = 'item9000'")
        assert contents(9000) in [file.read_bytes() for file in Path("backup/storage").glob("*/*/*.txt")]
        send("/api/crons/__pbDBOptimize__", {})


PocketBase().main()
