"""Replaces text in a file through a mapping, and prints a line. The kernel writes the page when the process ends."""

import mmap
import signal
import sys


def main(path: str, old: str, new: str) -> None:
    with open(path, "r+b") as file, mmap.mmap(file.fileno(), 0) as data:
        data.seek(data.find(old.encode()))
        data.write(new.encode())
        print("written", flush=True)
        signal.pause()


main(*sys.argv[1:])
