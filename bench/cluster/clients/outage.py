"""librdkafka's producer and consumer with default settings. See runProgram in outageclients.go for the interface."""

import os
import sys
import threading
import time
from typing import Any

from confluent_kafka import Consumer, Producer  # type: ignore[import-not-found, unused-ignore]


def report(role: str, error: object, message: Any) -> None:
    if error is None:
        os.write(1, f"{role} {message.partition()}\n".encode())
    else:
        print(f"librdkafka {role}: {error}", file=sys.stderr)


def produce(servers: str, topic: str, partitions: int, interval: float) -> None:
    producer = Producer({"bootstrap.servers": servers, "log_level": 0})
    while True:
        for p in range(partitions):
            producer.produce(topic, bytes(100), partition=p, on_delivery=lambda e, m: report("producer", e, m))
        end = time.monotonic() + interval
        while (left := end - time.monotonic()) > 0:
            producer.poll(max(left, 0.001))


def consume(servers: str, group: str, topic: str) -> None:
    consumer = Consumer({"bootstrap.servers": servers, "group.id": group, "log_level": 0})
    consumer.subscribe([topic])
    while True:
        if (message := consumer.poll(0.1)) is not None:
            report("consumer", message.error(), message)


def main() -> None:
    servers, own, source, partitions, interval_ms = sys.argv[1:]
    threading.Thread(target=produce, args=(servers, own, int(partitions), int(interval_ms) / 1000)).start()
    threading.Thread(target=consume, args=(servers, own, source)).start()
    sys.stdin.read()
    os._exit(0)


if __name__ == "__main__":
    main()
