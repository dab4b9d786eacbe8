"""The pages of a company account, under `/account/company`."""
