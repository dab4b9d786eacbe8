"""The public pages for buyers."""
