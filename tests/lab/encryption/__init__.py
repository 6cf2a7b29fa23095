"""Encryption at rest: its two how-tos, and the notice of a machine that is encrypted in part."""
