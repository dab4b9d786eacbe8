"""Checks that every page must pass, and screenshots for reviewers."""

from __future__ import annotations

import os
from collections.abc import Mapping
from functools import cache
from importlib import resources
from pathlib import Path

from playwright.async_api import Page, ViewportSize

PHONE: ViewportSize = {"width": 390, "height": 844}
DESKTOP: ViewportSize = {"width": 1280, "height": 900}
SCREENSHOT_DIR = Path(__file__).resolve().parents[2] / "build" / "pages"

_APPEARANCE_RULES = ["color-contrast", "link-in-text-block", "scrollable-region-focusable"]
"""The axe-core rules whose result depends on colors or on the width of the screen."""
# Measuring contrast takes most of axe-core's time, so it measures only the first of the texts that look the same.
_RUN_AXE_JS = """async (options) => {
    const backgrounds = new Map([[null, '']]);
    const describeBackground = (element) => {
        if (!backgrounds.has(element)) {
            const {backgroundColor, backgroundImage, opacity} = getComputedStyle(element);
            const layer = `${backgroundColor} ${backgroundImage} ${opacity};`;
            const below = describeBackground(element.parentElement);
            backgrounds.set(element, layer === 'rgba(0, 0, 0, 0) none 1;' ? below : layer + below);
        }
        return backgrounds.get(element);
    };
    const measurable = (window.hasMeasurableText ??= axe.utils.getRule('color-contrast').matches);
    const looks = new Set();
    const matches = (element, ...context) => {
        if (!element.checkVisibility()) return false;
        const {color, fontSize, fontWeight} = getComputedStyle(element);
        const isShort = element.textContent.trim().length < 2;  // axe-core gives no verdict on one character
        const look = [color, fontSize, fontWeight, isShort, describeBackground(element)].join();
        if (looks.has(look) || !measurable(element, ...context)) return false;
        if (axe.commons.dom.isVisibleOnScreen(element)) looks.add(look);
        return true;
    };
    axe.configure({rules: [{id: 'color-contrast', matches}]});
    const results = await axe.run({resultTypes: ['violations'], ...options});
    if (!results.passes.length) throw new Error('axe-core checked nothing');
    return results.violations.filter((violation) => violation.impact !== 'minor').flatMap((violation) =>
        violation.nodes.slice(0, 3).map((node) => `${violation.id}: ${node.target} ${node.failureSummary}`));
}"""


async def check_page(page: Page, name: str) -> None:
    """Assert that the page fits the screen and passes axe-core, on a phone and on a desktop in dark mode.

    Requires JavaScript. The viewport is restored afterwards.
    """
    viewport = page.viewport_size or DESKTOP
    await _load_axe(page)
    await page.set_viewport_size(PHONE)
    await check_layout(page, f"{name}-phone")
    await _run_axe(page, name, {})
    await page.set_viewport_size(DESKTOP)
    await check_layout(page, f"{name}-desktop")
    await page.emulate_media(color_scheme="dark")
    await check_layout(page, f"{name}-dark")
    await _run_axe(page, f"{name} in dark mode", {"runOnly": _APPEARANCE_RULES})
    await page.set_viewport_size(viewport)
    await page.emulate_media(color_scheme="light")


async def check_layout(page: Page, name: str) -> None:
    """Assert that the page is no wider than the screen. With SCREENSHOTS=1, first save it in build/pages."""
    if os.environ.get("SCREENSHOTS") == "1":
        await page.screenshot(path=SCREENSHOT_DIR / f"{name}.png", full_page=True)
    assert await page.evaluate("document.documentElement.scrollWidth <= innerWidth"), f"{name} is too wide"


async def expand_details(page: Page) -> None:
    """Open all collapsed sections, so that their content is checked too."""
    await page.evaluate("document.querySelectorAll('details').forEach((details) => (details.open = true))")


async def _load_axe(page: Page) -> None:
    await page.wait_for_load_state()
    await page.evaluate(f"{_read_axe()}; 0")


async def _run_axe(page: Page, name: str, options: Mapping[str, object]) -> None:
    violations = await page.evaluate(_RUN_AXE_JS, options)
    assert not violations, f"{name}: {violations}"


@cache
def _read_axe() -> str:
    return (resources.files("axe_playwright_python") / "axe.min.js").read_text("utf-8")
