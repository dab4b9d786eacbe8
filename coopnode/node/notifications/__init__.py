"""Notifies members and guests by email and webhook."""
