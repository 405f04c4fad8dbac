"""The steps of a story. Each is a word and its arguments, such as `kill a1 b1`, and a function here.

Without names, a step concerns all nodes for which it makes sense. `settle` is in `recovery.py`.
"""
