"""Guests that Pacemaker restarts in another site."""
