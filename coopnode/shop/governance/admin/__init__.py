"""The admin pages for governance."""
