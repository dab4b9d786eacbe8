"""No redirect leaves the site."""

from __future__ import annotations

from pathlib import Path

import pytest

import coopnode
from coopnode.shop.site.redirects import see_other

pytestmark = pytest.mark.quick


@pytest.mark.parametrize(
    "target",
    [
        "",
        "evil.test",
        "https://evil.test",
        "//evil.test",
        "/\\evil.test",
        "/\t/evil.test",
        "/\n/evil.test",
        " //evil.test",
    ],
)
def test_other_sites_are_replaced_by_the_home_page(target: str) -> None:
    assert see_other(target).headers["Location"] == "/"


def test_local_targets_are_kept_and_encoded() -> None:
    assert see_other("/?q=a%20b&near=1,2#top").headers["Location"] == "/?q=a%20b&near=1,2#top"
    assert see_other("/shop/käse", done="a b").headers["Location"] == "/shop/k%C3%A4se?done=a+b"


def test_no_handler_builds_its_own_temporary_redirect() -> None:
    markers = ("status=302", "status=303", "status=307", "HTTPFound", "HTTPSeeOther", "HTTPTemporaryRedirect")
    sources = Path(coopnode.__file__).parent.rglob("*.py")
    assert [path.name for path in sources if any(map(path.read_text("utf-8").count, markers))] == ["redirects.py"]
