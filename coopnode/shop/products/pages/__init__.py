"""The public pages for products."""
