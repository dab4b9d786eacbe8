"""Selling, buying and every web page, with one directory for each feature. The features are always on."""
