"""Directories and programs of earlier releases, and upgrades."""
