"""Transactions on keys of any primaries: one node of the datacenter borrows the keys, and runs them.

The **journal** is a hidden list, and its primary is the **borrower**. A **loan** is a hidden record beside a
key, written by the key's primary, the **lender**. There is one borrower, so there are no deadlocks and no
conflicts to retry. `tests/properties/test_loans_model.py` shows that each of these rules is needed:

1. No command runs on a key whose loan the node knows, and a replica with a loan confirms no read
   (`recalls.py`).
2. Every reply, also of a read, waits until a majority has a later write of the journal (`borrower.py`).
3. Effects go to their lenders only after that commit.
4. A key is not borrowed or returned while the journal has effects for it that no majority has merged. So a
   loan ends in a later write than these effects.
5. A new borrower first writes the journal, which overrules a commit that nobody acknowledged (`journal.py`).
6. A lender ignores a call with a lower ticket than the loan's (`lender.py`).
7. Each borrowing writes the loan again, which overrules a return that nobody acknowledged.
8. The first patch of a value from an earlier primary is sent as the whole value, if a write that nobody
   acknowledged may still replace what it builds on (`copies.py`).
9. A borrower drops its copies if another may have come between (`routing/term.py`).
"""
