"""The PostgreSQL backend for large hubs."""
