"""Where things lie in the repository."""

import os

TESTS = os.path.dirname(os.path.realpath(__file__))
SOURCE = os.path.dirname(os.path.dirname(TESTS))
SHIPPED = os.path.join(SOURCE, "cli", "lab")     # installed as share/distcloud/lab
DRILL = os.path.join(SHIPPED, "drill")
TOPOLOGIES = os.path.join(DRILL, "topologies")
