"""Inventory feeds: keep the member's catalog in sync with an external system.

A feed's source is a file, a directory, a URL or a shop API. Only changes are published, and destructive changes need
the seller's confirmation.
"""
