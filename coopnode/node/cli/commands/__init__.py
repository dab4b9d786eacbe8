"""One module for each command or command group of the `coopnode` program."""
