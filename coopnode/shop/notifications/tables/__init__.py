"""The tables for notifications."""
