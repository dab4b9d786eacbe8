"""Tax rates by destination, from a table that the seller maintains."""
