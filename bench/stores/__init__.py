"""Synthetic stores, and models of the disks under them."""
