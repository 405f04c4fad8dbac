"""Hints: which keys a replica that is down has missed, in memory and in files, until it is back."""
