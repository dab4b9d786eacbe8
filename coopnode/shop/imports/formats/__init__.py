"""The file formats: coopnode's own, and those of other shop and wholesale systems."""
