"""Group buys: several members combine their demand into one order."""
