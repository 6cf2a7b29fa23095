"""Local durability."""
