"""Writes a file, and reads one whose replicas may be lost."""

import os
import signal
import subprocess


def put(path, data, off=0):
    fd = os.open(path, os.O_RDWR | os.O_CREAT, 0o644)
    try:
        os.pwrite(fd, data, off)
        os.fsync(fd)
    finally:
        os.close(fd)


def read_within(path, seconds):
    """The file's bytes, None if they do not come in time."""
    with subprocess.Popen(["cat", path], stdout=subprocess.PIPE) as p:
        try:
            data, _ = p.communicate(timeout=seconds)
        except subprocess.TimeoutExpired:
            p.send_signal(signal.SIGKILL)
            p.communicate()
            return None
    return data if p.returncode == 0 else None
