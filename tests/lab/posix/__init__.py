"""System calls and everyday programs on the mounts of two sites."""
