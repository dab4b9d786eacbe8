"""The admin pages for users."""
