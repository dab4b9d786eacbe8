"""Connects tills, ERPs and other systems: API tokens, the schemas of the admin API, and outbound webhooks."""
