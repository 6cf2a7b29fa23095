"""The session that README.md shows."""
