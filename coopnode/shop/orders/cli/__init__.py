"""The commands for orders."""
