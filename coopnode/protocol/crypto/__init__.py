"""Keys, signatures, identities and encryption. See protocol/spec/core.md §2 and §3."""
