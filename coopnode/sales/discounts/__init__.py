"""Discounts that a seller grants to other members."""
