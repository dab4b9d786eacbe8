"""Shopping lists: parsing, product matching, and planning of pickups and deliveries."""
