"""The package, its services, and pages of the manual followed to the letter."""
