"""The member's admin pages under `/admin`."""
