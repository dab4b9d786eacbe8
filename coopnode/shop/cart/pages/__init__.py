"""The public pages for the cart."""
