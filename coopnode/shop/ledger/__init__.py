"""Double-entry bookkeeping, for a shop and for the co-op alike.

Features describe what happened as `entries`. `postings` turns each into debits and credits, and reports and `exports`
read those. See docs/sellers/month-end.md.
"""

from coopnode.common.features import Manifest

MANIFEST = Manifest(__name__)
