"""Trade accounts: applications, payment terms, credit limits, prepaid credit and monthly invoices."""
