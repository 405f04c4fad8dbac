"""Changes of a planned ring: agree on the next version, copy slots, and take the steps of a move."""
