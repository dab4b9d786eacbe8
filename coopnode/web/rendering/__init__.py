"""Server-rendered web pages: templates, filters and static files."""
