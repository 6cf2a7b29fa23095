"""Snapshots, clones and exports."""
