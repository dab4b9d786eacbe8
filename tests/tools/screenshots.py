"""Retake the README's screenshots of the shop.

Start `make demo`, then run `python -m tests.tools.screenshots URL` with the URL of one of its shops.
"""

from __future__ import annotations

import sys
from io import BytesIO
from pathlib import Path

from PIL import Image
from playwright.sync_api import Page, sync_playwright

from tests.browser.conftest import CHROMIUM, OFFLINE_FLAGS
from tests.browser.page_checks import PHONE

IMAGE_DIR = Path(__file__).resolve().parents[2] / "docs" / "images"
GAP_PX = 24
_LOAD_IMAGES_JS = """() => Promise.allSettled([...document.images].map((image) => {
    image.loading = "eager";
    return image.decode();
}))"""


def capture(page: Page) -> Image.Image:
    """Return what the page shows once its images have loaded."""
    page.wait_for_load_state()
    page.mouse.move(0, 0)
    page.evaluate(_LOAD_IMAGES_JS)
    return Image.open(BytesIO(page.screenshot(animations="disabled")))


def capture_purchase(page: Page, url: str) -> list[Image.Image]:
    """Return the steps from a search to the cart, the last one in dark mode."""
    page.goto(f"{url}/?q=seeds")
    screens = [capture(page)]
    page.goto(f"{url}/?q=helmet")
    page.locator(".product-grid a").first.click()
    screens.append(capture(page))
    page.locator(".add button").click()
    page.goto(f"{url}/members")
    page.get_by_role("link", name="Mill and Bakery").first.click()
    screens.append(capture(page))
    page.locator(".product-grid a").first.click()
    page.locator(".add button").click()
    page.emulate_media(color_scheme="dark")
    page.goto(f"{url}/cart")
    return [*screens, capture(page)]


def save(screens: list[Image.Image], name: str) -> None:
    """Save screenshots of the same size side by side."""
    width, height = screens[0].size
    sheet = Image.new("RGB", (len(screens) * (width + GAP_PX) + GAP_PX, height + 2 * GAP_PX), "#e5e3dc")
    for index, screen in enumerate(screens):
        sheet.paste(screen, (GAP_PX + index * (width + GAP_PX), GAP_PX))
    sheet.save(IMAGE_DIR / f"{name}.webp", quality=85, method=6)


def main(url: str) -> None:
    """Write the images to docs/images."""
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=CHROMIUM, args=list(OFFLINE_FLAGS))
        desktop = browser.new_page(viewport={"width": 1280, "height": 1190}, locale="en")
        desktop.goto(f"{url}/market")
        save([capture(desktop)], "shop-home")
        save(capture_purchase(browser.new_page(viewport=PHONE, locale="en"), url), "shop-phone")


if __name__ == "__main__":
    main(sys.argv[1].rstrip("/"))
