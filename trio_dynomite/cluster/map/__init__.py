"""The map: the members, who owns what, and which cluster this is. `members.py` names the parts."""
