"""The pace of the scrub and of recovery."""
import signal

import nbd
import pytest

from local_cluster import wait_until

MB = 1 << 20


@pytest.fixture
def node(cluster):
    return cluster.start(1, "--journal-size", "32", "--poll-us", "0")[0]


def report(node):
    return node.dog("node", "recovery")["nodes"][0]


def restart(cluster, node):
    node.process.send_signal(signal.SIGTERM)
    assert node.process.wait() == 0
    node.start()
    cluster.wait_healthy()


def test_the_scrub_continues_after_a_restart_and_follows_its_period(cluster, node):
    objects = 60
    node.dog("vdi", "create", "disk", f"{4 * objects}M")
    client = nbd.NBD()
    client.connect_uri(node.nbd_uri("disk"))
    for index in range(objects):
        client.pwrite(b"d" * 4 * MB, index * 4 * MB)
    client.shutdown()
    restart(cluster, node)
    wait_until("the scrub to advance", lambda: report(node)["scrubbed_objects"] >= 8)
    left = report(node)["scrub_left"]
    restart(cluster, node)
    wait_until("the scrub to go on", lambda: report(node)["scrubbed_objects"] >= 1)
    assert report(node)["scrub_left"] <= left

    assert node.dog("cluster", "scrub") == {"scrub_period_s": 7 * 24 * 3600}
    assert node.dog("cluster", "scrub", "--period", "1m") == {"scrub_period_s": 60}
    restart(cluster, node)
    assert report(node)["scrub_period_s"] == 60


def test_the_recovery_rate_adapts_until_an_operator_chooses_one(node):
    assert node.dog("node", "recovery", "get-throttle")["rate_adapts"]
    node.dog("node", "recovery", "set-throttle", "--idle", "100M")
    assert node.dog("node", "recovery", "get-throttle")["rate_adapts"]
    node.dog("node", "recovery", "set-throttle", "--busy", "32M")
    assert node.dog("node", "recovery", "get-throttle") == {"rate_busy": 32 * MB, "rate_idle": 100 * MB,
                                                            "rate_adapts": False}
    node.dog("node", "recovery", "set-throttle", "--busy", "auto")
    assert node.dog("node", "recovery", "get-throttle")["rate_adapts"]
