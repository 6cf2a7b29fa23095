"""Core servers whose data lies on another disk than their journal and index."""
