"""Coherence of the kernel's page cache."""
