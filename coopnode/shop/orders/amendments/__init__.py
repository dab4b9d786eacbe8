"""Changes to accepted orders: other quantities or products, discounts, and the prices that follow from them."""
