"""Programs, guests and clients while their access server is replaced."""
