"""One-legged OAuth 1.0a (RFC 5849) with HMAC-SHA256, for shops reached over plain HTTP.

The secret is never sent. Each request is signed with a timestamp and a nonce, so it cannot be replayed.
"""

from __future__ import annotations

import hmac
from base64 import b64encode
from urllib.parse import parse_qsl, quote, urlencode, urlsplit


def build_oauth_query(method: str, url: str, credentials: str, time_s: int, nonce: str) -> str:
    """Return the OAuth query parameters to append to `url`. `credentials` is "key:secret"."""
    key, _, secret = credentials.partition(":")
    oauth_params = {
        "oauth_consumer_key": key,
        "oauth_nonce": nonce,
        "oauth_signature_method": "HMAC-SHA256",
        "oauth_timestamp": str(time_s),
    }
    parts = urlsplit(url)
    pairs = [*parse_qsl(parts.query, keep_blank_values=True), *oauth_params.items()]
    params = sorted((_percent_encode(name), _percent_encode(value)) for name, value in pairs)
    port = "" if parts.port in (None, {"http": 80, "https": 443}.get(parts.scheme)) else f":{parts.port}"
    base_url = f"{parts.scheme}://{(parts.hostname or '').lower()}{port}{parts.path or '/'}"
    base_string = "&".join(
        map(_percent_encode, (method.upper(), base_url, "&".join(f"{name}={value}" for name, value in params)))
    )
    signature = b64encode(hmac.digest(f"{_percent_encode(secret)}&".encode(), base_string.encode(), "sha256")).decode()
    return urlencode({**oauth_params, "oauth_signature": signature})


def _percent_encode(text: str) -> str:
    return quote(text, safe="-._~")
