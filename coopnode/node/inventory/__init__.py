"""The member's own listings and stock: editing, bulk actions, scheduled prices and unused images."""
