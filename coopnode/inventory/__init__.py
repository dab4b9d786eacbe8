"""The member's own listings and stock: editing, importing, exporting, feeds and reordering."""
