"""Reports sales back to the systems that feeds read from."""
