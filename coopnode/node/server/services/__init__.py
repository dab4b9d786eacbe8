"""Request logic shared by the API and the pages."""
