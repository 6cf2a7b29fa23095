"""Classes of disks, and guests with disks in two of them."""
