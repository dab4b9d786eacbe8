"""Full-text search: the tantivy index, query parsing, ranking and facets."""
