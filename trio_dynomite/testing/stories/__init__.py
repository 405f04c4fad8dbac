"""Stories: lists of faults and operators' actions on a `SimCluster`, which one checker judges.

The checker asks three questions:

1. Does every quorum read return a value that the acknowledged writes allow (`history.py`)?
2. Is every transaction whole (`clients.py`)?
3. Does the cluster recover once the faults have ended, and need an operator only if it may (`recovery.py`)?

A write may be lost only with the last disk that had it, or by an operator's command (`losses.py`).
It also records the errors and stalls after each step (`impacts.py`). `steps/` has the words of a story.
`proofreading.py` checks a whole story before `checker.py` plays it.
`generator.py` draws stories, and `shrinking.py` shortens them.
"""
