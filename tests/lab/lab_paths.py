"""Import this first: it lets a script import the drills' modules and those of every folder of tests/lab.

Each of these folders, and bench/, has a symbolic link to this file, so a script runs from anywhere without PYTHONPATH."""

import glob
import os
import sys

TESTS = os.path.dirname(os.path.realpath(__file__))
SOURCE = os.path.dirname(os.path.dirname(TESTS))
SHIPPED = os.path.join(SOURCE, "cli", "lab")     # installed as share/distcloud/lab
DRILL = os.path.join(SHIPPED, "drill")
TOPOLOGIES = os.path.join(DRILL, "topologies")

sys.path[1:1] = [SHIPPED, *sorted(os.path.dirname(link) for link in glob.glob(glob.escape(TESTS) + "/*/lab_paths.py"))]
