"""The commands for shipping."""
