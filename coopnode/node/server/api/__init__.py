"""The public JSON API under `/api/v1`, and the HTTP endpoints for peers."""
