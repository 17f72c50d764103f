"""The verdicts of the trials of adaptive placement."""

import unittest

from lab.placement.ledger import why_wrong
from lab.placement.progress import Moves, seconds_to_steady


class Verdicts(unittest.TestCase):
    def test_only_unacknowledged_records_at_the_end_may_be_missing(self) -> None:
        cases = {b"a b": True, b"a b c": True, b"a": False, b"b a": False, b"a c": False, b"a b b": False, b"a b c d": False}
        self.assertEqual({log: not why_wrong(log.split(), b"a b c".split(), 2) for log in cases}, cases)

    def test_a_hit_is_between_the_first_and_the_last_move(self) -> None:
        moves, move = Moves([1, 1, 1, 1], "t"), "moved a partition to another core partition=t-1 core=0"
        shrink, grow = (f"changed the number of active cores from={old} to={new}" for old, new in ((4, 2), (2, 4)))
        for line, is_hit in ((shrink, 0), (move, 1), (move, 0), (grow, 0), (move, 1), (shrink, 0), (move, 0)):
            moves.read(line)
            self.assertEqual(moves.are_under_way(), is_hit)

    def test_a_burst_before_a_stall_is_not_steady(self) -> None:
        self.assertEqual(seconds_to_steady([(0.5, 120), (1, 10), (1.5, 80), (2, 95), (2.5, 100)], 100), 2)
        self.assertIsNone(seconds_to_steady([(1, 0)], 0))
