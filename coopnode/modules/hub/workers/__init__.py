"""Read-only worker processes that serve buyers on additional cores or machines."""
