"""The dashboard and settings under `/admin`, and what all admin pages share."""
