"""Brands that the co-op owns and licenses to its members."""
