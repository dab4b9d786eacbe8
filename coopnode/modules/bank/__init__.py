"""Bank files: matching account statements with orders, and writing ISO 20022 payment files.

The node never talks to a bank. People download statements from their bank and upload payment files to it.
"""
