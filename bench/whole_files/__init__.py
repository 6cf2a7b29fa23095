"""What bench/iozone measures whole files with, and the ceilings of its tables."""
