"""MediaWiki: four databases, which each request opens and closes, and uploads."""

import json
import os
from pathlib import Path
from urllib.parse import urlencode

from scenario import (
    ADDRESS,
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
    wait_until,
)

WIKI = INSTALLATION / "usr/share/mediawiki"
SETTINGS = DATA / "LocalSettings.php"
UPLOADS = f"""
$wgEnableUploads = true;
$wgUploadDirectory = '{DATA}/images';
$wgFileExtensions[] = 'txt';
$wgCacheDirectory = '{DATA}/cache';
"""


def call(action: str, **parameters: str) -> bytes:
    body = urlencode({"action": action, **parameters}).encode()
    return send("/api.php?format=json", body, "application/x-www-form-urlencoded")


def token(kind: str = "csrf") -> str:
    return str(json.loads(call("query", meta="tokens", type=kind))["query"]["tokens"][f"{kind}token"])


class MediaWiki(Scenario):
    health_path = "/api.php?action=query&format=json"

    def prepare(self) -> list[str | Path]:
        if not SETTINGS.exists():
            places = [f"--dbpath={DATA}", f"--confpath={DATA}", f"--server=http://{ADDRESS}", "--scriptpath="]
            run(
                "php", WIKI / "maintenance/install.php", "--dbtype=sqlite", *places, "--pass", PASSWORD, "Wiki", "Fiona"
            )
            SETTINGS.write_text(SETTINGS.read_text() + UPLOADS)
        return ["php", "-S", ADDRESS, "-t", WIKI]

    def set_up(self) -> None:
        self.log_in()

    def log_in(self) -> None:
        assert b"Success" in call("login", lgname="Fiona", lgpassword=PASSWORD, lgtoken=token("login"))

    def add(self, number: int) -> None:
        result = call("edit", title=f"Page {number}", text=f"item{number}", token=token())
        assert b"Success" in result, result
        name, path = f"Upload{number}.txt", "/api.php?action=upload&format=json"
        result = upload(path, "file", name, contents(number), filename=name, token=token())
        assert b"Success" in result, result

    def check(self, number: int) -> None:
        assert b"Fiona" in call("query", meta="userinfo")
        title = f"Page {number}".encode()
        wait_until(lambda: title in call("query", list="search", srwhat="text", srsearch=f"item{number}"))
        [file] = DATA.glob(f"images/?/??/Upload{number}.txt")
        assert send(f"/img_auth.php/{file.relative_to(DATA / 'images')}") == contents(number)

    def maintain(self) -> None:
        options = ["--vacuum", "--integrity", f"--backup-to={DATA}/backup.sqlite"]
        with expect_vacuum(DATA / "my_wiki.sqlite"):
            assert "\nok" in run("php", WIKI / "maintenance/SqliteMaintenance.php", *options)
        check_database(DATA / "backup.sqlite", "page WHERE page_title = 'Page_9000'")
        assert "item9000" in run("php", WIKI / "maintenance/dumpBackup.php", "--full", "--quiet")


os.environ["MW_CONFIG_FILE"] = str(SETTINGS)
MediaWiki().main()
