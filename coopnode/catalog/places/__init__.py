"""Finding towns and postal codes."""
