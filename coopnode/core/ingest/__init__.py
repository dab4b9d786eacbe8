"""Validates and stores signed items received from peers. The entry point is `pipeline`."""
