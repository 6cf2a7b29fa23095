"""Kills, bad disks and links; restore and rescue."""
