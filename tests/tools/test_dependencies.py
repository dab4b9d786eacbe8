"""Tests that dependencies are pinned, hashed and permissively licensed."""

from __future__ import annotations

import configparser
import re

from tests.tools import dependencies

PERMISSIVE_LICENSE = re.compile(r"MIT|BSD|ISC|Unlicense|Apache|PSF|Python Software Foundation|SIL OFL")
LGPL_PACKAGES = {"pi-heif", "python-stdnum", "zeroconf"}
"""Allowed because they are used as unmodified libraries."""
MPL_PACKAGES = {"certifi"}
"""Installed with google-i18n-address, whose update script needs it. See the decision log."""


def parse_version(version: str) -> tuple[int, ...]:
    return tuple(map(int, re.findall(r"\d+", version)))


def test_lock_file_satisfies_requirements() -> None:
    pinned = {package.name: package.version for package in dependencies.read_lock_file()}
    requirements = dependencies.read_requirements()
    assert requirements
    assert not [name for name, minimum in requirements.items() if parse_version(pinned[name]) < parse_version(minimum)]


def test_every_package_has_hashes() -> None:
    assert not [package.name for package in dependencies.read_lock_file() if not package.hashes]


def test_every_extra_for_operators_is_locked() -> None:
    parser = configparser.ConfigParser()
    parser.read(dependencies.ROOT / "setup.cfg", "utf-8")
    extras = {**parser["options.extras_require"], "build": "setuptools>=77"}
    for extra in extras.keys() - {"dev", "docs", "fuzz", "test"}:
        packages = dependencies.read_lock_file(dependencies.ROOT / "requirements" / f"{extra}.lock")
        assert all(package.hashes for package in packages), extra
        pinned = {package.name: package.version for package in packages}
        for name, minimum in re.findall(r"([\w-]+)(?:\[\w+\])?>=([\d.]+)", extras[extra]):
            assert parse_version(pinned[name]) >= parse_version(minimum), extra


def test_documented_installation_downloads_nothing_unchecked() -> None:
    root = dependencies.ROOT
    pages = [page for page in (root / "docs").rglob("*.md") if page.parent.name != "development"]
    files = [
        *pages,
        root / "README.md",
        root / "Containerfile",
        root / "coopnode/shop/governance/templates/shop/invitation.html",
    ]
    commands = [match for file in files for match in re.findall(r"(?:pipx?|uv tool) install[^\n<]*", file.read_text())]
    assert commands
    for command in commands:
        assert "--require-hashes" in command or "--no-index --no-build-isolation" in command, command


def test_docs_page_matches_lock_file() -> None:
    """`make lock` regenerates both."""
    assert dependencies.read_documented_versions() == {
        (package.name, package.version) for package in dependencies.read_lock_file()
    }


def test_licenses_are_permissive() -> None:
    rows = re.findall(r"^\| ([a-z0-9.-]+) \| \d\S* \| ([^|]*) \|", dependencies.DOCS_PAGE.read_text("utf-8"), re.M)
    assert len(rows) == len(dependencies.read_lock_file())
    copyleft = {name for name, license_name in rows if not PERMISSIVE_LICENSE.search(license_name)}
    assert copyleft == LGPL_PACKAGES | MPL_PACKAGES


def test_sbom_matches_lock_file() -> None:
    sbom = dependencies.build_sbom()
    components = {package["name"]: package for package in sbom["components"]}
    assert set(components) == {package.name for package in dependencies.read_lock_file()}
    assert all(package["licenses"] and package["externalReferences"][0]["hashes"] for package in components.values())
    depends_on = {package["ref"]: set(package["dependsOn"]) for package in sbom["dependencies"]}
    assert depends_on["coopnode"] == set(dependencies.read_requirements())
    assert set(depends_on) == {"coopnode", *components}
