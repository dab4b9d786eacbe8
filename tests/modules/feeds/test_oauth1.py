"""Tests for OAuth 1.0a request signing, used over plain HTTP."""

from __future__ import annotations

from urllib.parse import parse_qs

import pytest

from coopnode.modules.feeds.oauth1 import build_oauth_query

pytestmark = pytest.mark.quick


ADDRESS = "http://shop.test/wp-json/wc/v3/products?_fields=id,sku&search=caf%C3%A9+noir&per_page=1"


def test_signature_matches_reference_value() -> None:
    """The expected value was computed with OpenSSL from the base string defined in RFC 5849, 3.4.1."""
    params = parse_qs(build_oauth_query("get", ADDRESS, "ck_1:cs_2", 1_700_000_000, "abc"))
    assert params["oauth_signature"] == ["qvZCbbSzhf7CsdQTmW8+GJhaLa2FWvFHk1b9YBN2m1c="]
    assert params["oauth_signature_method"] == ["HMAC-SHA256"]


def test_secret_is_not_sent_and_nonce_changes_signature() -> None:
    first, second = (build_oauth_query("GET", ADDRESS, "ck_1:cs_2", 1_700_000_000, nonce) for nonce in "ab")
    assert "cs_2" not in first
    assert parse_qs(first)["oauth_signature"] != parse_qs(second)["oauth_signature"]


def test_default_port_is_excluded_from_signature() -> None:
    implicit, explicit = (build_oauth_query("GET", f"http://Shop.test{port}/x", "a:b", 1, "c") for port in ("", ":80"))
    assert implicit == explicit != build_oauth_query("GET", "http://shop.test:8080/x", "a:b", 1, "c")
