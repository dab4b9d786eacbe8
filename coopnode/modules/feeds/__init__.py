"""Inventory feeds: keep the member's catalog in sync with an external system.

A feed's source is a file, a directory, a URL or the API of a web shop, which is read through a connector. A run is one
sync of a feed. Only changes are published, and destructive changes need the seller's confirmation.
"""
