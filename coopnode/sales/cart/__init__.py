"""Carts that span several sellers: price estimates and checkout."""
