"""Encrypted direct messages between members: sending, receiving, relaying and retrying.

This package does not interpret message bodies; features register a handler per message kind. See
protocol/spec/core.md §10 and messaging.md.
"""
