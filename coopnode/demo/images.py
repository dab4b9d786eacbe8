"""Gives the demo shops their images."""

from __future__ import annotations

from functools import cache

from coopnode.demo.illustrations import Illustration, choose_illustration, render_illustration
from coopnode.demo.processes import DemoNode
from coopnode.node.inventory.rpc_schemas import GetInventoryItem, ListInventory, SaveProduct, VariantInput
from coopnode.node.storage.image_store import ImageStore


@cache
def store_illustration(node: DemoNode, illustration: Illustration) -> bytes:
    """Put an illustration into a node's image store and return its hash."""
    return ImageStore(node.data_dir.images).add_encoded_image(render_illustration(illustration))


def add_product_images(node: DemoNode) -> None:
    """Give each listing an illustration. It replaces images on the web, which do not load offline."""
    variants = []
    for item in node.execute(ListInventory()).listings:
        listing = dict(node.execute(GetInventoryItem(item.sku)).listing)
        listing.pop("image_urls", None)
        listing.pop("image_alts", None)
        illustration = choose_illustration(" ".join([item.title, *listing.get("attributes", {}).values()]))
        listing["images"] = [store_illustration(node, illustration)]
        variants.append(VariantInput(item.sku, listing))
    node.execute(SaveProduct(variants))
