"""The disaster drills, and those by calendar."""
