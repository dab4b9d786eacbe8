"""Generated invoices and credit notes against the official rules of EN 16931 and Peppol."""
