"""Readers for the types of file other than CSV: spreadsheets, HTML, XML, JSON and typed records."""
