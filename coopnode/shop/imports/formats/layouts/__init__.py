"""Make sense of tables in no known format."""
