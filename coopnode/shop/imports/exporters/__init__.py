"""Writes the member's listings in other systems' formats. The entry point is `registry`."""
