"""Encrypted direct messages between members. See protocol/spec/messaging.md."""
