"""The tables for the treasury."""
