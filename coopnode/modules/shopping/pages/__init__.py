"""The shopping list and trip pages."""
