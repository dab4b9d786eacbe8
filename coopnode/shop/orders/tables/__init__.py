"""The tables for orders."""
