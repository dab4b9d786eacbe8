"""Advertisements that the members grant to contributors by vote."""
