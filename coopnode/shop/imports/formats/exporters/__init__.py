"""Writers for other systems' product files."""
