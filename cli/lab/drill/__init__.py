"""The lab of the disaster drills: see README.md. Scripts that import it have the folder above in sys.path."""
