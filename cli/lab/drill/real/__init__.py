"""Drills against a real cluster, whose routers and hosts are told over ssh: see README.md."""
