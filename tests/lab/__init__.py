"""Tests with real servers, and the modules that they share. registry.py lists the tests; see tests/README.md.

The package builds on the modules that ship with the drills, such as cluster and workload. They can be imported after it."""

import os
import sys

from lab import folders

sys.path.insert(1, folders.SHIPPED)
os.environ.setdefault("DISTCLOUD_AUDIT_SOCKET", "/nonexistent/log")    # as tests/harness/contain.py, for a run by hand
