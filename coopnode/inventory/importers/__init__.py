"""Reads product files from other systems. The entry points are `reader` and `pipeline`."""
