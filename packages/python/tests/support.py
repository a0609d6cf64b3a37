import time
from contextlib import suppress
from pathlib import Path

from confluent_kafka import Consumer, Producer, TopicPartition

TIMEOUT = 120


def wait_until(condition):
    deadline = time.monotonic() + TIMEOUT
    while not condition() and time.monotonic() < deadline:
        time.sleep(0.05)
    return condition()


def leftovers(directory):
    """Returns the files in the directory, and the IDs of the processes that have it as their TMPDIR."""
    found = list(directory.iterdir())
    for process in Path("/proc").glob("[0-9]*"):
        with suppress(OSError):
            if f"TMPDIR={directory}\0".encode() in (process / "environ").read_bytes():
                found.append(int(process.name))
    return found


def write(servers, value):
    results = []
    producer = Producer({"bootstrap.servers": servers})
    producer.produce("t", value, partition=0, on_delivery=lambda error, _: results.append(error))
    producer.flush(TIMEOUT)
    assert results == [None]


def read_first(servers):
    config = {"bootstrap.servers": servers, "group.id": "g", "enable.auto.commit": False, "fetch.wait.max.ms": 10}
    with Consumer(config) as consumer:
        consumer.assign([TopicPartition("t", 0, 0)])
        return consumer.poll(TIMEOUT).value()
