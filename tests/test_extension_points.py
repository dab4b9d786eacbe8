"""The reference of extension points is complete, and features plug in through their manifests alone."""

from __future__ import annotations

import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from coopnode.common.features import get_index, list_manifests
from tests.tools.extension_points import PACKAGE, on_page_markdown


@pytest.fixture(scope="module")
def sections() -> dict[str, str]:
    page = on_page_markdown((PACKAGE.parent / "docs/development/extension-points.md").read_text("utf-8"))
    return {section.partition("\n")[0]: section for section in page.split("\n## ")}


def find_in_files(pattern: str, glob: str) -> list[str]:
    return [match for path in PACKAGE.rglob(glob) for match in re.findall(pattern, path.read_text("utf-8"))]


def test_every_hook_is_listed_and_has_a_caller(sections: dict[str, str]) -> None:
    assert re.findall(r"### `(\w+)`", sections["Hooks"]) == sorted(get_index("hooks"))
    assert "Reaches ." not in sections["Hooks"]


def test_every_kind_of_provider_is_listed_and_provided(sections: dict[str, str]) -> None:
    listed = re.findall(r"^\| `(\w+)`", sections["Providers"], re.M)
    assert listed == sorted({kind for manifest in list_manifests() for kind in manifest.providers})
    assert len(listed) == len(find_in_files(r"Providers\[", "*.py"))


def test_every_slot_is_listed_with_its_audience_and_values(sections: dict[str, str]) -> None:
    listed = re.findall(r"### `(\w+)`\n\n.*, (?:only )?for .* Filled by `", sections["Slots"])
    assert listed == sorted(set(find_in_files(r'panels\(\s*"(\w+)"', "*.html")))
    assert "product.html` | `offer_key` |" in sections["Slots"]
    assert "`form_token`" in sections["Slots"].partition("###")[0]


def test_every_menu_entry_has_a_section() -> None:
    used = {entry.section for manifest in list_manifests() for entry in manifest.menu}
    assert used == set(find_in_files(r'menu_links\("(\w+)"', "*.html"))


@pytest.mark.slow
def test_module_without_its_requirement_is_not_installed(tmp_path: Path) -> None:
    """Requests for quotation need company accounts, which need trade accounts."""
    shutil.copytree(PACKAGE, tmp_path / "coopnode")
    shutil.rmtree(tmp_path / "coopnode/modules/trade_accounts")

    def show_help(name: str) -> subprocess.CompletedProcess[str]:
        command = [sys.executable, "-m", "coopnode", name, "--help"]
        return subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)

    assert show_help("storefront").returncode == 0
    assert show_help("rfq").returncode == 2  # a usage error, as for any unknown command
    guest = show_help("guest")
    assert guest.returncode == 0
    assert "close-company" not in guest.stdout
