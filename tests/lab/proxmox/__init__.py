"""The plug-in for Proxmox VE."""
