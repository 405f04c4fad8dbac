"""The map: the members (`members.py`), who owns what (`known_plan.py`), and which cluster this is."""
