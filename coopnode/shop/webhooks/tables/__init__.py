"""The tables for webhooks."""
