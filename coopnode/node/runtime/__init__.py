"""The running process: runtime, feature registry, backups, upgrades, diagnostics and hosting."""
