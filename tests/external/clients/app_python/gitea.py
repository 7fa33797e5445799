"""Gitea: a database, Git repositories, attachments, queues in LevelDB and a Bleve index."""

import base64
import json
import os
import zipfile
from pathlib import Path

from scenario import (
    AUTHORIZATION,
    DATA,
    INSTALLATION,
    PASSWORD,
    PORT,
    Scenario,
    check_database,
    contents,
    run,
    send,
    upload,
    wait_until,
)

GITEA: list[str | Path] = [INSTALLATION / "bin/gitea", "--work-path", DATA, "--config", DATA / "app.ini"]
REPOSITORY = "/api/v1/repos/fiona/notes"
CONFIGURATION = f"""
I_AM_BEING_UNSAFE_RUNNING_AS_ROOT = true
[server]
HTTP_ADDR = 127.0.0.1
HTTP_PORT = {PORT}
DISABLE_SSH = true
[database]
DB_TYPE = sqlite3
SQLITE_TIMEOUT = 60000
[security]
INSTALL_LOCK = true
[cron.update_checker]
ENABLED = false
"""


class Gitea(Scenario):
    health_path = "/api/healthz"

    def prepare(self) -> list[str | Path]:
        if not (DATA / "app.ini").exists():
            (DATA / "app.ini").write_text(CONFIGURATION)
        return [*GITEA, "web"]

    def set_up(self) -> None:
        user = ["--username=fiona", f"--password={PASSWORD}", "--email=fiona@example.com"]
        run(*GITEA, "admin", "user", "create", "--admin", "--must-change-password=false", *user)
        token = run(*GITEA, "admin", "user", "generate-access-token", user[0], "--scopes=all", "--raw")
        AUTHORIZATION.write_text(f"token {token.split()[-1]}")
        send("/api/v1/user/repos", {"name": "notes", "private": True, "auto_init": True})
        send(f"{REPOSITORY}/contents/before", {"content": base64.b64encode(contents(0)).decode()})

    def log_in(self) -> None:
        AUTHORIZATION.write_text(f"Basic {base64.b64encode(f'fiona:{PASSWORD}'.encode()).decode()}")

    def add(self, number: int) -> None:
        issue = json.loads(send(f"{REPOSITORY}/issues", {"title": f"item {number}"}))
        upload(f"{REPOSITORY}/issues/{issue['number']}/assets", "attachment", "upload.txt", contents(number))
        # Gitea indexes in the background, and any kill loses the work that it has taken from its queue.
        wait_until(lambda: f"item {number}".encode() in send(f"{REPOSITORY}/issues?q={number}"))

    def check(self, number: int) -> None:
        issues = json.loads(send(f"{REPOSITORY}/issues?q={number}"))
        [issue] = [issue for issue in issues if issue["title"] == f"item {number}"]
        attachment = issue["assets"][0]["uuid"]
        assert list(DATA.glob(f"data/attachments/?/?/{attachment}"))
        assert send(f"/attachments/{attachment}") == contents(number)
        assert send(f"{REPOSITORY}/raw/before") == contents(0)

    def maintain(self) -> None:
        send(f"{REPOSITORY}/contents/after", {"content": ""})
        repository = DATA / "data/gitea-repositories/fiona/notes.git"
        assert not list(repository.glob("objects/pack/*.pack"))
        send("/api/v1/admin/cron/git_gc_repos", {})
        assert list(repository.glob("objects/pack/*.pack"))
        run("git", "-C", repository, "fsck")
        run(*GITEA, "dump", "--quiet", "--skip-index", "--file", Path("dump.zip").absolute())
        with zipfile.ZipFile("dump.zip") as dump:
            assert b"item 9000" in dump.read("gitea-db.sql")
            dump.extractall("backup")
        check_database("backup/data/gitea.db", "issue WHERE name = 'item 9000'")
        assert contents(9000) in [file.read_bytes() for file in Path("backup/data/attachments").glob("?/?/*")]
        assert run("git", "-C", "backup/repos/fiona/notes.git", "show", "HEAD:before").encode() == contents(0)


os.environ["USER"] = "root"
Gitea().main()
