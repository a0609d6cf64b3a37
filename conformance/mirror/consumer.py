"""consumer.py ADDRESS GROUP TOPIC: prints the value of each committed record with librdkafka, until its input ends.

It commits explicitly. While it closes, librdkafka's automatic commit can move past a transaction marker although the
records before it were not delivered. That happens with Apache Kafka too, and rules out kcat for this job.
"""

import select
import sys

from confluent_kafka import Consumer  # type: ignore[import-not-found]


def main(address: str, group: str, topic: str) -> None:
    consumer = Consumer(
        {"bootstrap.servers": address, "group.id": group, "auto.offset.reset": "earliest", "enable.auto.commit": False}
    )
    consumer.subscribe([topic])
    latest = {}
    while not select.select([sys.stdin], [], [], 0)[0]:
        message = consumer.poll(0.1)
        if message is None:
            continue
        if message.error():
            sys.exit(str(message.error()))
        print(message.value().decode(), flush=True)
        latest[message.partition()] = message
    for message in latest.values():
        consumer.commit(message=message, asynchronous=False)
    consumer.close()


if __name__ == "__main__":
    main(*sys.argv[1:])
