"""The running process: its tasks and jobs, backups, upgrades, certificates and diagnostics."""
