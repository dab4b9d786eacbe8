"""Confidential contract prices for single customers and groups."""
