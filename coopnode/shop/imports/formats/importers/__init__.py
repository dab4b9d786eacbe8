"""Readers for other systems' product files."""
