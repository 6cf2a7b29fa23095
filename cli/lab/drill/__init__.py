"""The lab of the disaster drills: see README.md. Scripts that import it have the folder above in sys.path.

A checkout sorts the modules into folders by topic, and an installation has them side by side. Either way they are
modules of this package: network/net.py is drill.net."""

import os

HOME = os.path.dirname(os.path.realpath(__file__))      # has the programs, drills/ and topologies/
TOPICS = ("files", "host", "network", "injection", "running", "results")

__path__.extend(os.path.join(HOME, topic) for topic in TOPICS)
