"""Request protection and caching: sessions, CSRF, rate limits, fair queuing and response headers."""
