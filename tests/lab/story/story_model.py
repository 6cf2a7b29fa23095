#!/usr/bin/env python3
"""Checks the model of a guest's disks (disk_model.py) itself.

usage: story_model.py       plants differences, all of which the checks must find"""

import os
import sys
import unittest

sys.path.insert(0, os.path.realpath(f"{__file__}/../../.."))
from lab.story.disk_model import ZEROS, Model, Progress, Step, page_of, writes_in
from cluster import Failure


class Planted(unittest.TestCase):
    def setUp(self):
        """Three commits, a second apart, and a fourth that is not confirmed."""
        self.model = Model([[0, 0], [0, 0]])
        for n, (pages, ends) in enumerate((({(0, 0): 1, (0, 1): 1}, True), ({(1, 0): 2}, True), ({(0, 0): 3}, True),
                                           ({(1, 0): 4}, False), ({(1, 1): 5}, True))):
            step = Step(pages, ends, n, n + 0.1)
            self.model.begins(step)
            self.model.has_returned(step)
            if n < 3:
                self.model.is_confirmed()

    def test_a_crash_keeps_what_was_confirmed(self):
        for second in ([2, 0], [4, 0], [2, 5], [4, 5]):
            self.assertEqual(self.model.check_crash("it", [[3, 1], second]), (0, 0))
        for wrong in ([[1, 1], [2, 0]], [[3, 0], [2, 0]], [[3, 1], [0, 0]], [[3, 1], [2, 6]], [[3, 1], [2]]):
            self.assertRaises(Failure, self.model.check_crash, "it", wrong)

    def test_a_takeover_keeps_the_order_and_the_lag(self):
        self.assertEqual(self.model.check_crash("it", [[1, 1], [0, 0]], lag=1)[0], 2)
        for wrong in ([[3, 1], [0, 0]], [[1, 1], [4, 0]], [[1, 0], [0, 0]]):
            self.assertRaises(Failure, self.model.check_crash, "it", wrong, lag=1)
        self.model.forget(2)
        self.assertRaises(Failure, self.model.check_crash, "it", [[1, 1], [0, 0]], lag=1)

    def test_a_snapshot_is_one_instant_during_its_command(self):
        before = Progress(1, 1, 2)
        self.assertEqual(self.model.check_snapshot("it", [[3, 1], [4, 0]], before, cached=False), 4)
        for wrong in ([[1, 0], [0, 0]], [[3, 1], [0, 0]], [[3, 1], [2, 5]]):
            self.assertRaises(Failure, self.model.check_snapshot, "it", wrong, before, cached=False)

    def test_a_page_is_whole_and_in_its_place(self):
        self.assertEqual(writes_in("it", page_of(7, 0) + ZEROS), [7, 0])
        for wrong in (page_of(7, 1), page_of(7, 0)[:3584] + page_of(8, 0)[3584:], ZEROS[1:] + b"x"):
            self.assertRaises(Failure, writes_in, "it", wrong)


if __name__ == "__main__":
    unittest.main()
