"""One reader for each supported product file format."""
