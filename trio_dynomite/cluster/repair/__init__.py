"""Repair: replicas compare themselves, tombstones are collected, and keys move to new owners."""
