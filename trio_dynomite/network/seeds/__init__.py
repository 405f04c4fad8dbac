"""Seeds: read their addresses, and ask them for the members of the cluster."""
