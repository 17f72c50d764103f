"""Runs the commands in the guides of the manual, and compares their output. CONTRIBUTING.md describes the markup."""
