"""Starts a thread whose open files are its own."""

import ctypes
import threading

CLONE_FILES = 0x400


def start_apart(thread):
    """With descriptors of its own. A command that inherited one would close it, and wait for a room that is cut off."""
    run, apart = thread.run, threading.Event()
    def run_apart():
        ctypes.CDLL(None).unshare(CLONE_FILES)
        apart.set()
        run()
    thread.run = run_apart
    thread.start()
    apart.wait()
