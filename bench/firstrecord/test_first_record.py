"""The time from asking for a broker to the first acknowledged record; see run.sh.

Both brokers start on an empty directory, so Kafka's time includes formatting it. The producer has default settings.
"""

import os
import socket
import statistics
import subprocess
import time
from pathlib import Path
from types import SimpleNamespace

import pytest
from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, NewTopic

ROOT = Path(__file__).parents[2]
TIMEOUT = 300


@pytest.fixture
def kafka(request, tmp_path):
    """Does with Apache Kafka what the gregor fixture does."""
    with socket.create_server(("127.0.0.1", 0)) as broker, socket.create_server(("127.0.0.1", 0)) as controller:
        port, controller_port = broker.getsockname()[1], controller.getsockname()[1]
    text = (ROOT / "conformance/java/server.properties").read_text()
    for name, value in {"PORT": port, "CONTROLLER_AT": controller_port, "DIR": tmp_path / "data"}.items():
        text = text.replace(name, str(value))
    config = tmp_path / "server.properties"
    config.write_text(text)
    with subprocess.Popen([ROOT / "bench/kafka.sh", config]) as process:
        try:
            # A client that connected earlier would add its reconnect backoff to Kafka's time.
            deadline = time.monotonic() + TIMEOUT
            while not is_listening(port):
                assert process.poll() is None and time.monotonic() < deadline, "Kafka did not start"
                time.sleep(0.01)
            servers = f"127.0.0.1:{port}"
            if request.node.get_closest_marker("gregor"):
                admin = AdminClient({"bootstrap.servers": servers})
                admin.create_topics([NewTopic("orders", 1)])["orders"].result(TIMEOUT)
                del admin
            yield SimpleNamespace(bootstrap_servers=servers)
        finally:
            process.kill()


def is_listening(port):
    with socket.socket() as connection:
        return connection.connect_ex(("127.0.0.1", port)) == 0


@pytest.fixture(scope="module")
def results():
    topics = {}
    yield topics
    for topic, brokers in topics.items():
        print(f"\n{topic} topic:")
        for broker, ms in brokers.items():
            print(f"  {broker}: median {statistics.median(ms):.0f} ms ({min(ms):.0f} to {max(ms):.0f}, {len(ms)} rounds)")
        if len(brokers) == 2:
            print(f"  gregor/kafka: {statistics.median(brokers['gregor']) / statistics.median(brokers['kafka']):.3f}x")


@pytest.mark.parametrize("broker", ["gregor", "kafka"])
@pytest.mark.parametrize("topic", [pytest.param("declared", marks=pytest.mark.gregor(topics=["orders"])), "auto-created"])
@pytest.mark.parametrize("repetition", range(int(os.environ.get("ROUNDS", "5"))))
def test_first_record(request, results, broker, topic, repetition):
    deliveries = []
    began = time.perf_counter()
    producer = Producer({"bootstrap.servers": request.getfixturevalue(broker).bootstrap_servers})
    producer.produce("orders", b"first", on_delivery=lambda error, _: deliveries.append((error, time.perf_counter())))
    producer.flush(TIMEOUT)
    [(error, acknowledged)] = deliveries
    assert error is None
    results.setdefault(topic, {}).setdefault(broker, []).append((acknowledged - began) * 1000)
