import os
import unittest
from unittest import mock

from lab.namespaces import Network


class NetworkTest(unittest.TestCase):
    def test_clusters_that_run_together_have_different_addresses(self) -> None:
        with mock.patch.dict(os.environ, clear=True):
            networks = [Network() for _ in range(100)]
        self.assertEqual(len({network.prefix for network in networks}), 100)
        for network in networks:
            assert network.claim is not None
            network.claim.close()
