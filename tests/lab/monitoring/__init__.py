"""Metrics, the page and alerts."""
