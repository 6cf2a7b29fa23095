"""NFS with a real Linux client."""
