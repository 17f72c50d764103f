import io
import tempfile
import unittest
from contextlib import redirect_stderr
from pathlib import Path
from unittest import mock

from vs_kafka.overview import retention, rows, space, table, turn
from vs_kafka.overview.contest import COLD, Contest, Entry
from vs_kafka.overview.meter import Cpu, Written
from vs_kafka.overview.warmth import Sample, why_cold
from vs_kafka.rounds import Run
from vs_kafka.scenarios import BENCH, scenarios


def samples(*cpu: float, compilers: float = 0) -> list[Sample]:
    return [Sample(it, compilers) for it in cpu]


def cells(runs: list[Run], name: str, figure: str) -> list[str]:
    """Those of the last line with this figure."""
    lines = table.document([], rows.selected([name], False), runs, {}).splitlines()
    return [line for line in lines if f"| {figure}" in line][-1].strip("| ").split(" | ")[-5:]


class BaselineTest(unittest.TestCase):
    def test_a_baseline_is_divided_by_ringlog(self) -> None:
        runs = [Run("commits", BENCH, kind, 1, figures={rows.CPU: cpu}) for kind, cpu in (("ringlog", 20), ("baseline", 30))]
        self.assertEqual([float(it) for it in cells(runs, "commits", rows.CPU)[-2:]], [30, 1.5])


class RowsTest(unittest.TestCase):
    def test_names_are_unique(self) -> None:
        names = [it.name for it in (*rows.ALL, *scenarios(1))]
        self.assertEqual(len(names), len(set(names)))

    def test_a_row_brings_its_base(self) -> None:
        self.assertEqual([it.name for it in rows.selected(["idle-3000"], False)], ["single-records", "idle-3000"])

    def test_scale_adds_to_the_chosen_rows(self) -> None:
        self.assertEqual([it.load.groups for it in rows.selected(["commits"], True)], [10_000, 100_000])

    def test_the_server_table_names_existing_rows(self) -> None:
        self.assertCountEqual([it.name for it in rows.selected(rows.SERVER_TABLE, False)], rows.SERVER_TABLE)

    def test_only_ringlog_gets_its_durability(self) -> None:
        self.assertEqual([rows.LARGE_WRITE.topic_settings(it) for it in ("kafka", "epoll")], [[], ["ringlog.durability=write"]])


class SpaceTest(unittest.TestCase):
    def test_records_are_deleted_only_if_a_few_more_runs_would_fill_the_disk(self) -> None:
        usage = space.Usage()
        self.assertFalse(usage.is_short_after_run(free_before=70, free_after=71))
        self.assertFalse(usage.is_short_after_run(free_before=71, free_after=70))
        self.assertTrue(usage.is_short_after_run(free_before=70, free_after=60))
        # A slow contestant must make room for the fast one, too.
        self.assertTrue(usage.is_short_after_run(free_before=70, free_after=69))

    def test_deferred_work_counts_but_the_deletion_does_not(self) -> None:
        counters = {"written": 100, "cpu": 1.0}

        def spend(written: int, cpu: float) -> None:
            counters.update(written=counters["written"] + written, cpu=counters["cpu"] + cpu)

        meter = mock.Mock(written=lambda: Written(int(counters["written"]), None), cpu=lambda: Cpu(counters["cpu"], 0, 0))
        contest = Contest(mock.Mock(), mock.Mock(), Path(), [], endings={"ringlog": turn.Ending(100, 1.0)})
        with (tempfile.TemporaryDirectory() as data, redirect_stderr(io.StringIO()),
              mock.patch("time.sleep", lambda _: spend(60, 0.5)),
              mock.patch("vs_kafka.overview.sites.administer", lambda *_: spend(7, 2.0))):
            contest.recreate_topics(Entry("ringlog", rows.USUAL[0]), mock.Mock(), Path(data), meter)
        ending = contest.endings["ringlog"]
        self.assertEqual((counters["written"] - ending.written, ending.deferred_cpu(counters["cpu"], 1)), (60, 0.5))


class RetentionTest(unittest.TestCase):
    def test_each_partition_must_remove_a_file(self) -> None:
        with tempfile.TemporaryDirectory() as data:
            for name in (f"t-0/{9:020}.log", f"t-1/{9:020}.log", f"t-1/{5:020}.log.deleted"):
                Path(data, name).parent.mkdir(exist_ok=True)
                Path(data, name).touch()
            after = retention.oldest_segments(Path(data), "t", 2)
        self.assertIn("partitions [1]", retention.why_not_deleted({0: 5, 1: 5}, after))
        self.assertEqual(retention.why_not_deleted({0: 5, 1: 0}, after), "")


class WarmthTest(unittest.TestCase):
    def test_level_times_are_steady(self) -> None:
        self.assertEqual(why_cold(samples(90, 10, 10, 14, 10, 10, 7), samples(10, 9, 11)), "")

    def test_a_busy_moment_neither_prolongs_the_warm_up_nor_hides_a_late_fall(self) -> None:
        disturbed = samples(10, 10, 10, 11, 15, 11)
        self.assertEqual(why_cold(disturbed, samples(10, 10, 10)), "")
        self.assertIn("-20% in the rounds", why_cold(disturbed, samples(8, 8, 8)))

    def test_all_else_is_not(self) -> None:
        level = samples(*[10] * 6)
        self.assertIn("only 5", why_cold(level[1:]))
        self.assertIn("-30%", why_cold(samples(11, 10, 9, 8, 7, 6)))
        self.assertIn("+100%", why_cold(samples(10, 10, 10, 20, 20, 20)))
        self.assertIn("+150% in the rounds", why_cold(level, samples(25, 25, 25)))
        self.assertIn("14% of it in the rounds", why_cold(level, samples(10, 10, 10, compilers=0.14)))
        self.assertIn("compilers", why_cold(samples(*[10] * 6, compilers=0.4)))
        self.assertIn("in the rounds", why_cold(level, samples(9, 8, 7)))


class FiguresTest(unittest.TestCase):
    def test_late_work_counts(self) -> None:
        result = {"totals": {"commit": {"records": 1_000_000, "bytes": 0}}, "measured_s": 2, "errors": {}}
        found = turn.figures(result, Cpu(1, 0, 10, 0.5), Cpu(3, 1, 14, 2), Cpu(4, 1, 16), 0.5)
        names = (rows.CPU, rows.MACHINE_CPU, rows.RATE, turn.RUNNING_CPU, turn.COMPILERS, turn.USER_CPU)
        self.assertEqual([found[name] for name in names], [2.5, 5, 500_000, 2, 0.5, 1.5])

    def test_work_between_turns_counts(self) -> None:
        result = {"totals": {"commit": {"records": 1_000_000, "bytes": 0}}, "measured_s": 2, "errors": {}}
        found = turn.figures(result, Cpu(1, 0, 10), Cpu(3, 0, 14), Cpu(3, 0, 14), 0.5, between=1)
        self.assertEqual([found[rows.CPU], found[rows.MACHINE_CPU], found[turn.RUNNING_CPU]], [2.5, 4.5, 2])


class TableTest(unittest.TestCase):
    def runs(self, driver: str, name: str = "single-records", ringlog: float = 2) -> list[Run]:
        return [Run(name, driver, "kafka", 1, {rows.CPU: 8}), Run(name, BENCH, "ringlog", 1, {rows.CPU: ringlog}),
                Run(name, BENCH, "floor", 1, {rows.CPU: 1}, failed="it got errors")]

    def test_a_failed_run_is_not_measured(self) -> None:
        self.assertEqual(cells(self.runs(BENCH), "single-records", rows.CPU),
                         ["8.00", "2.00", "0.250", table.NOT_MEASURED, table.NOT_MEASURED])

    def test_a_cold_kafka_has_no_ratio(self) -> None:
        self.assertEqual(cells(self.runs(COLD), "single-records", rows.CPU)[:3], ["8.00", "2.00", table.NOT_STEADY])

    def test_a_row_is_compared_with_its_base(self) -> None:
        runs = self.runs(COLD) + self.runs(BENCH, "idle-3000", 3)
        self.assertEqual(cells(runs, "idle-3000", "broker CPU, times")[:3], ["1.00", "1.50", table.NOT_STEADY])
