"""Encrypted archives of a node's data, with which a member moves between hosts."""
