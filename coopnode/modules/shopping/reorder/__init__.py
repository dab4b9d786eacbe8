"""Restocking: low stock as a shopping list."""
