"""The figures on an emulated cloud volume. These tests mount nothing."""

import unittest

from lab.cloud_volume import Check, Writes

from vs_kafka.overview import rows, turn


class CloudVolume(unittest.TestCase):
    def test_the_self_check_fails_if_the_volume_is_too_fast_or_too_slow(self) -> None:
        self.assertIn("passed", str(Check(Writes(900, 1.1), Writes(3000, 10.7), Writes(477, 67))))
        self.assertIn("FAILED (latency -50%, IOPS -70%, bandwidth +100%)",
                      str(Check(Writes(2000, 0.5), Writes(900, 35), Writes(954, 33))))

    def test_only_producers_at_full_speed_have_a_sustained_rate(self) -> None:
        names = [row.name for row in map(rows.on_cloud_volume, rows.USUAL) if rows.SUSTAINED in row.figures]
        self.assertEqual(names, ["spread-1000", "spread-100", "large-batches"])

    def test_only_bytes_that_reached_the_device_are_sustained(self) -> None:
        self.assertEqual([turn.sustained(10**9, 10, per_byte) for per_byte in (2, 1, 0.5)], [100, 100, 50])
