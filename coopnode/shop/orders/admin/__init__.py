"""The admin pages for orders."""
