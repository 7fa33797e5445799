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
    check_database,
    contents,
    expect_vacuum,
    send,
    upload,
    wait_until,
)

DATABASE = "home-assistant_v2.db"
CLIENT = {"client_id": f"http://{ADDRESS}/"}
CREDENTIALS = {"username": "fiona", "password": PASSWORD, **CLIENT}
# In a container, uploads default to /media, outside the data directory.
CONFIGURATION = f"""
homeassistant:
  media_dirs:
    local: {DATA}/media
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


def start_session(code: str) -> None:
    grant = urlencode({"grant_type": "authorization_code", "code": code, **CLIENT}).encode()
    tokens = json.loads(send("/auth/token", grant, "application/x-www-form-urlencoded"))
    AUTHORIZATION.write_text(f"Bearer {tokens['access_token']}")
    # Home Assistant saves logins with a delay.
    wait_until(lambda: tokens["refresh_token"] in (DATA / ".storage/auth").read_text())


class HomeAssistant(Scenario):
    health_path = "/manifest.json"

    def prepare(self) -> list[str | Path]:
        if not (DATA / "configuration.yaml").exists():
            (DATA / "media").mkdir()
            (DATA / "configuration.yaml").write_text(CONFIGURATION)
        return [INSTALLATION / "bin/hass", "--config", DATA, "--skip-pip"]

    def set_up(self) -> None:
        user = {"name": "Fiona", "language": "en", **CREDENTIALS}
        start_session(json.loads(send("/api/onboarding/users", user))["auth_code"])

    def log_in(self) -> None:
        request = {"handler": ["homeassistant", None], "redirect_uri": CLIENT["client_id"], **CLIENT}
        flow = json.loads(send("/auth/login_flow", request))["flow_id"]
        start_session(json.loads(send(f"/auth/login_flow/{flow}", CREDENTIALS))["result"])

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
        with expect_vacuum(DATA / DATABASE):
            send("/api/services/recorder/purge", {"repack": True})
        send("/api/services/backup/create", {})
        [path] = DATA.glob("backups/*.tar")
        with tarfile.open(path) as backup:
            [member] = [name for name in backup.getnames() if name.endswith("homeassistant.tar.gz")]
            with tarfile.open(fileobj=backup.extractfile(member)) as files:
                files.extractall("backup")
        check_database(f"backup/data/{DATABASE}", "states WHERE state = 'item9000'")
        assert Path("backup/data/media/9000.png").read_bytes() == contents(9000)
        assert not list(DATA.glob("*.corrupt*"))


HomeAssistant().main()
