"""The admin pages for products."""
