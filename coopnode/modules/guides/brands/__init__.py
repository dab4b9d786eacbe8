"""The co-op's shared brands."""
