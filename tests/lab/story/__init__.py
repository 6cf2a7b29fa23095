"""All features together."""
