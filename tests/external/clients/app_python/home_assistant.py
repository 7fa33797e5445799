"""Home Assistant: a database for the history, JSON files for logins and settings, and uploads."""

import json
import tarfile
from pathlib import Path
from urllib.parse import urlencode

from scenario import (
    ADDRESS,
    AUTHORIZATION,
    DATA,
    INSTALLATION,
    PASSWORD,
    PORT,
    Scenario,
    contents,
    send,
    upload,
    wait_until,
)

CONFIGURATION = f"""
http:
  server_host: 127.0.0.1
  server_port: {PORT}
recorder:
  commit_interval: 0
history:
media_source:
"""


def is_recorded(number: int) -> bool:
    return f"item{number}".encode() in send("/api/history/period?filter_entity_id=sensor.item")


def wait_until_running() -> None:
    wait_until(lambda: json.loads(send("/api/config"))["state"] == "RUNNING")


class HomeAssistant(Scenario):
    health_path = "/manifest.json"

    def prepare(self) -> list[str | Path]:
        if not (DATA / "configuration.yaml").exists():
            (DATA / "configuration.yaml").write_text(CONFIGURATION)
        return [INSTALLATION / "bin/hass", "--config", DATA, "--skip-pip"]

    def log_in(self) -> None:
        client = {"client_id": f"http://{ADDRESS}/"}
        user = {"name": "Fiona", "username": "fiona", "password": PASSWORD, "language": "en", **client}
        code = json.loads(send("/api/onboarding/users", user))["auth_code"]
        grant = urlencode({"grant_type": "authorization_code", "code": code, **client}).encode()
        tokens = json.loads(send("/auth/token", grant, "application/x-www-form-urlencoded"))
        AUTHORIZATION.write_text(f"Bearer {tokens['access_token']}")
        # Home Assistant saves logins with a delay.
        wait_until(lambda: tokens["refresh_token"] in (DATA / ".storage/auth").read_text())

    def add(self, number: int) -> None:
        wait_until_running()
        path, directory = "/api/media_source/local_source/upload", "media-source://media_source/local/."
        upload(path, "file", f"{number}.png", contents(number), "image/png", media_content_id=directory)
        send("/api/states/sensor.item", {"state": f"item{number}"})
        wait_until(lambda: is_recorded(number))

    def check(self, number: int) -> None:
        assert is_recorded(number)
        assert send(f"/media/local/{number}.png") == contents(number)

    def maintain(self) -> None:
        send("/api/services/recorder/purge", {"repack": True})
        send("/api/services/backup/create", {})
        [path] = DATA.glob("backups/*.tar")
        with tarfile.open(path) as backup:
            [member] = [name for name in backup.getnames() if name.endswith("homeassistant.tar.gz")]
            with tarfile.open(fileobj=backup.extractfile(member)) as files:
                assert "data/home-assistant_v2.db" in files.getnames()
        assert not list(DATA.glob("*.corrupt*"))


HomeAssistant().main()
