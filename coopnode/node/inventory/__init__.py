"""The member's own listings and stock: editing, importing, exporting and syncing with other systems."""
