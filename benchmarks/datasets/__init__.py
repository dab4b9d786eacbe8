"""Products, queries and product pairs with human judgments, for evaluating search and grouping."""
