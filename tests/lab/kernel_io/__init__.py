"""Random I/O from three sites, with a checker."""
