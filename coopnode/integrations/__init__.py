"""Connects tills, ERPs and other systems: outbound webhooks, and what the `admin_api` module builds on."""
