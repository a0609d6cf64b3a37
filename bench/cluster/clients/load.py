"""librdkafka's producer or consumer with default settings. See program in programs.go for the interface."""

import os
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from typing import Any

from confluent_kafka import Consumer, Producer  # type: ignore[import-not-found, unused-ignore]

config: dict[str, Any] = {"log_level": 0}
producers: dict[str, Any] = {}


def micros() -> int:
    return time.time_ns() // 1000


def report(event: str, due: int, error: object, message: Any) -> None:
    if error is None:
        sys.stdout.write(f"{event} {message.topic()} {message.partition()} {micros() - due}\n")
    else:
        sys.stdout.write(f"error {error}\n")


def flush() -> None:
    while True:
        time.sleep(0.01)
        sys.stdout.flush()


def serve_callbacks(producer: Any) -> None:
    while True:
        producer.poll(1)


def produce(topic: str, partitions: int, rate: int, count: int, codecs: list[str], events: list[str]) -> None:
    for codec in set(codecs) - producers.keys():
        producers[codec] = Producer(config if codec == "default" else config | {"compression.type": codec})
        producers[codec].list_topics(topic)
        threading.Thread(target=serve_callbacks, args=(producers[codec],)).start()
    began = micros()
    for i in range(count):
        due = began + i * 1_000_000 // rate if rate > 0 else micros()
        if (left := due - micros()) > 0:
            time.sleep(left / 1e6)
        value, partition = f'{{"due":{due},{events[i % len(events)]}', i % partitions if partitions > 0 else -1
        while True:
            try:
                producers[codecs[i % len(codecs)]].produce(topic, value, partition=partition, on_delivery=partial(report, "produced", due))
                break
            except BufferError:
                time.sleep(0.001)


def consume(group: str, topics: list[str]) -> None:
    consumer = Consumer({key: value for key, value in config.items() if key != "enable.idempotence"} | {"group.id": group})
    consumer.subscribe(topics)
    while True:
        if (message := consumer.poll(0.1)) is not None:
            report("consumed", 0 if message.error() else int(message.value()[7:23]), message.error(), message)


def main() -> None:
    servers, ca, events_file, *settings = sys.argv[1:]
    config.update({"bootstrap.servers": servers} | dict(setting.split("=") for setting in settings))
    if ca:
        config.update({"security.protocol": "ssl", "ssl.ca.location": ca})
    events, producing = Path(events_file).read_text().splitlines(), ThreadPoolExecutor(1)
    threading.Thread(target=flush).start()
    for words in map(str.split, sys.stdin):
        if words[0] == "consume":
            threading.Thread(target=consume, args=(words[1], words[2].split(","))).start()
        else:
            order = producing.submit(produce, words[1], int(words[2]), int(words[3]), int(words[4]), words[5].split(","), events)
            order.add_done_callback(lambda done: done.result())  # logs an exception
    os._exit(0)


if __name__ == "__main__":
    main()
