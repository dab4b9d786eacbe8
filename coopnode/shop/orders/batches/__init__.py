"""Work on many sales at once: lists for packing and delivering, bulk actions and shortages."""
