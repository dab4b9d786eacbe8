"""The member's own listings and stock: editing, importing, exporting, syncing with other systems, and reordering."""
