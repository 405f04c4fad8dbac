"""Storms: random faults on a simulated cluster, the clients that load it, and the checks afterwards."""
