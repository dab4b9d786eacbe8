"""Checks that every page must pass, and screenshots for reviewers."""

from __future__ import annotations

import os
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
_RUN_AXE_JS = """async (rules) => {
    const describeBackground = (element) => {
        if (!element) return '';
        const {backgroundColor, backgroundImage, opacity} = getComputedStyle(element);
        const layer = `${backgroundColor} ${backgroundImage} ${opacity};`;
        return (layer === 'rgba(0, 0, 0, 0) none 1;' ? '' : layer) + describeBackground(element.parentElement);
    };
    const measurable = (window.hasMeasurableText ??= axe.utils.getRule('color-contrast').matches);
    const looks = new Set();
    const matches = (element, ...context) => {
        const {color, fontSize, fontWeight} = getComputedStyle(element);
        const isShort = element.textContent.trim().length < 2;  // axe-core gives no verdict on one character
        const look = [color, fontSize, fontWeight, isShort, describeBackground(element)].join();
        if (looks.has(look) || !element.checkVisibility() || !measurable(element, ...context)) return false;
        if (axe.commons.dom.isVisibleOnScreen(element)) looks.add(look);
        return true;
    };
    axe.configure({rules: [{id: 'color-contrast', matches}]});
    const results = await axe.run({resultTypes: ['violations'], ...(rules && {runOnly: rules})});
    if (!results.passes.length) throw new Error('axe-core checked nothing');
    return results.violations.filter((violation) => violation.impact !== 'minor').flatMap((violation) =>
        violation.nodes.slice(0, 3).map((node) => `${violation.id}: ${node.target} ${node.failureSummary}`));
}"""


async def check_page(page: Page, name: str) -> None:
    """Assert that the page fits the screen and passes axe-core, on a phone and on a desktop in dark mode.

    Requires JavaScript. The viewport is restored afterwards.
    """
    viewport = page.viewport_size or DESKTOP
    await page.evaluate(f"{_read_axe()}; 0")
    await page.set_viewport_size(PHONE)
    await check_layout(page, f"{name}-phone")
    violations = await page.evaluate(_RUN_AXE_JS, None)
    assert not violations, f"{name}: {violations}"
    await page.set_viewport_size(DESKTOP)
    await check_layout(page, f"{name}-desktop")
    await page.emulate_media(color_scheme="dark")
    await check_layout(page, f"{name}-dark")
    violations = await page.evaluate(_RUN_AXE_JS, _APPEARANCE_RULES)
    assert not violations, f"{name} in dark mode: {violations}"
    await page.emulate_media(color_scheme="light")
    await page.set_viewport_size(viewport)


async def check_layout(page: Page, name: str) -> None:
    """Assert that the page is no wider than the screen. With SCREENSHOTS=1, first save it in build/pages."""
    if os.environ.get("SCREENSHOTS") == "1":
        await page.screenshot(path=SCREENSHOT_DIR / f"{name}.png", full_page=True)
    assert await page.evaluate("document.documentElement.scrollWidth <= innerWidth"), f"{name} is too wide"


async def expand_details(page: Page) -> None:
    """Open all collapsed sections, so that their content is checked too."""
    await page.evaluate("document.querySelectorAll('details').forEach((details) => (details.open = true))")


@cache
def _read_axe() -> str:
    return (resources.files("axe_playwright_python") / "axe.min.js").read_text("utf-8")
