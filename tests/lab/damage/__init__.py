"""Servers whose files are damaged."""
