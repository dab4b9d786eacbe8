"""Keys, signatures, identities and encryption. See protocol/spec/encoding.md and identity.md."""
