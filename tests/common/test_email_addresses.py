"""Which texts count as an email address, and their normal form."""

from __future__ import annotations

import pytest

from coopnode.common.email_addresses import normalize_email

pytestmark = pytest.mark.quick


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        (" Dora+orders@MAIL.example ", "Dora+orders@mail.example"),
        ("o'hara@shop.test", "o'hara@shop.test"),
        ("a@xn--mhle-0ra.example", "a@mühle.example"),
        ("a@\uff42.example", "a@b.example"),
        *((text, "") for text in ("", "dora", "a@b@c.org", "a@x.org, b@y.org", "Dora <a@x.org>", "a @x.org", "a@x")),
        *((text, "") for text in ("=?utf-8?q??=@corp.example", "a.=?utf-8?q?b=40c?=@x.org", "a@x.org\nBcc: b@y.org")),
        *((text, "") for text in ('"a"@x.org', "a@[127.0.0.1]", "a..b@x.org", "a@x.org.", "a\x00@x.org")),
        pytest.param("\ud800@x.org", "", id="surrogate"),
        pytest.param("a" * 300 + "@x.org", "", id="long"),
    ],
)
def test_only_one_plain_address_is_accepted(text: str, expected: str) -> None:
    assert normalize_email(text) == expected
