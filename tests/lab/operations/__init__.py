"""The administrator's commands, networks, TLS and projects."""
