"""The tables for users."""
