"""Continuous encrypted backup to other members, a directory or S3. See protocol/spec/backups.md."""
