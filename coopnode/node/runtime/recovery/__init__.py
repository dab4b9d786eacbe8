"""Guided recovery: finds out what has happened to this node, for `coopnode recover` and its admin page.

The remedies belong to the features that they repair, such as backups, keys and publishing.
"""
