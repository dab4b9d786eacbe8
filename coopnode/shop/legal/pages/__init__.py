"""The public pages for legal."""
