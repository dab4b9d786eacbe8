"""The tables for buyers."""
