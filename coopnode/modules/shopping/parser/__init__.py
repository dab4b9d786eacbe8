"""Parses free-text shopping lists in English, German and French. The entry point is `parse`."""
