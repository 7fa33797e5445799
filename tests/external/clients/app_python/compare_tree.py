"""Compares a directory with a list of expected files from `tests/data`: compare_tree.py DIRECTORY LIST."""

import hashlib
import json
import sys
from pathlib import Path


def describe(path: Path) -> list[object]:
    """Returns the attributes of a file in the form of the list."""
    status = path.lstat()
    attributes: list[object] = [oct(status.st_mode), status.st_uid, status.st_gid]
    if path.is_symlink():
        attributes.append(str(path.readlink()))
    elif path.is_file():
        checksum = hashlib.sha256(path.read_bytes()).hexdigest()
        attributes += [status.st_nlink, status.st_size, checksum]
        if not path.name.endswith(("-wal", "-journal")):
            attributes.append(status.st_mtime_ns)
    return attributes


root = Path(sys.argv[1])
expected = json.loads(Path(sys.argv[2]).read_text())
for name, attributes in expected.items():
    # A hot journal gets a new time at each takeover and export, as a WAL does.
    if name.endswith("-journal"):
        attributes.pop()
found = {str(path.relative_to(root)): describe(path) for path in root.rglob("*")}
# The lists leave out the directory of the local files.
found = {name: value for name, value in found.items() if Path(name).parts[0] != "cache"}
for name in sorted(expected.keys() | found.keys()):
    if found.get(name) != expected.get(name):
        sys.exit(f"{name!a} is {found.get(name)}, not {expected.get(name)}")
