"""Retake the screenshots of the shop and the admin.

Start `make demo`, then run `python -m tests.tools.screenshots URL` with the link that `coopnode login` prints for one
of its shops. The pictures in the buyers' guides are cut from the browser tests', if `SCREENSHOTS=1` has saved those.
"""

from __future__ import annotations

import sys
from io import BytesIO
from pathlib import Path

from PIL import Image
from playwright.sync_api import Page, sync_playwright
from yarl import URL

from tests.browser.conftest import CHROMIUM, OFFLINE_FLAGS
from tests.browser.page_checks import DESKTOP, SCREENSHOT_DIR

IMAGE_DIR = Path(__file__).resolve().parents[2] / "docs" / "images"
TEST_PAGES = ("company-approval", "company-spend", "punchout-transfer", "rfq-comparison")
MAX_HEIGHT_PX = 960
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


def save(image: Image.Image, name: str) -> None:
    """Write an image to docs/images."""
    image.save(IMAGE_DIR / f"{name}.webp", quality=85, method=6)


def main(login_url: str) -> None:
    """Retake all images but the tutorial's, which its test writes."""
    url = URL(login_url).origin()
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=CHROMIUM, args=list(OFFLINE_FLAGS))
        page = browser.new_page(viewport={"width": 1280, "height": 1190}, locale="en")
        page.goto(f"{url}/market")
        save(capture(page), "shop-home")
        page.goto(login_url)
        page.locator("main form button").first.click()
        page.wait_for_url("**/admin")
        save(capture(page), "admin-dashboard")
        page.get_by_role("link", name="Co-op", exact=True).click()
        save(capture(page), "admin-network")
        page.goto(f"{url}/admin/stock")
        page.locator("a[href^='/admin/stock/product?']").first.click()
        save(capture(page), "admin-product")
        page.set_viewport_size(DESKTOP)
        page.goto(f"{url}/admin/orders")
        page.locator("input[name=order]").first.check()
        save(capture(page), "admin-orders")
    for name in TEST_PAGES:
        if (path := SCREENSHOT_DIR / f"{name}-desktop.png").exists():
            with Image.open(path) as image:
                save(image.crop((0, 0, image.width, min(image.height, MAX_HEIGHT_PX))), name)


if __name__ == "__main__":
    main(sys.argv[1])
