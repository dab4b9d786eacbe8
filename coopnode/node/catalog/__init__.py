"""Read side of the catalog: search and queries over all members' listings. The database is the source of truth."""
