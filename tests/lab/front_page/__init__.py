"""Guests under QEMU and libvirt."""
