"""Encrypted direct messages between members. See protocol/spec/core.md §10."""
