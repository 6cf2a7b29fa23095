"""NBD with real clients."""
