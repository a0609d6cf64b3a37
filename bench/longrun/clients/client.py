"""librdkafka's clients for the long run. See program in clients.go for the interface."""

import contextlib
import os
import sys
import threading
import time
import traceback
import zlib
from functools import partial
from typing import Any

from confluent_kafka import Consumer, KafkaException, Producer  # type: ignore[import-not-found, unused-ignore]

TIMEOUT = 60  # seconds for each step of a transaction


def emit(*words: object) -> None:
    os.write(1, (" ".join(map(str, words)) + "\n").encode())


def warn(*words: object) -> None:
    print(time.strftime("%X"), *words, file=sys.stderr)


def crash(error: threading.ExceptHookArgs) -> None:
    traceback.print_exception(error.exc_value)
    os._exit(1)


def produce(producer: Any, words: list[str], on_delivery: Any = None) -> None:
    topic, partition, seq, key, value = words
    producer.produce(topic, bytes.fromhex(value), key, partition=int(partition), headers={"seq": seq}, on_delivery=on_delivery)


def delivered(seq: str, error: object, message: Any) -> None:
    if error is None:
        offset = message.offset()  # unknown if the request timed out, and the success of the next batch acknowledged this one
        emit("acked", message.topic(), message.partition(), -1 if offset is None else offset, seq)
    else:
        emit("rejected", error)


def serve_callbacks(producer: Any) -> None:
    while True:
        producer.poll(1)


def assigned(_consumer: Any, partitions: list[Any]) -> None:
    for p in partitions:
        emit("assigned", p.topic, p.partition)


class Client:
    def __init__(self, config: dict[str, Any], name: str, topics: list[str]) -> None:
        self.config, self.name, self.topics = config, name, topics
        self.transactional: Any = None
        self.member = 0  # the number of the consumer that is meant to run
        self.consuming = threading.Lock()

    def transact(self, records: list[list[str]], plan: str) -> None:
        outcome = "aborted"
        try:
            if self.transactional is None:
                self.transactional = Producer(self.config | {"transactional.id": self.name})
                self.transactional.init_transactions(TIMEOUT)
            self.transactional.begin_transaction()
            for record in records:
                produce(self.transactional, record)
            self.transactional.flush(TIMEOUT)
            if plan == "committed":
                outcome = "unresolved"
                self.transactional.commit_transaction(TIMEOUT)
            else:
                self.transactional.abort_transaction(TIMEOUT)
            outcome = plan
        except KafkaException as error:
            warn("transaction:", error)
            self.transactional = None
        emit("ended", outcome)

    def consume(self, member: int) -> None:
        with self.consuming:
            settings = {"group.id": self.name, "isolation.level": "read_committed", "auto.offset.reset": "earliest", "check.crcs": True}
            # By default, close() stores the offsets of queued transaction markers, and so skips the unread records before them.
            consumer: Any = Consumer(self.config | settings | {"enable.auto.offset.store": False})
            consumer.subscribe(self.topics, on_assign=assigned)
            while self.member == member:
                if (message := consumer.poll(0.5)) is None:
                    continue
                if message.error():
                    warn("consumer:", message.error())
                    continue
                seq = dict(message.headers() or []).get("seq", b"-1").decode()
                emit("read", message.topic(), message.partition(), message.offset(), seq, zlib.crc32(message.value()))
                with contextlib.suppress(KafkaException):  # the partition has been revoked
                    consumer.store_offsets(message)
            consumer.close()


def main() -> None:
    threading.excepthook = crash
    servers, ca, user, password, name, topics, _share_group = sys.argv[1:]
    config: dict[str, Any] = {"bootstrap.servers": servers, "security.protocol": "sasl_ssl", "ssl.ca.location": ca}
    config |= {"sasl.mechanism": "SCRAM-SHA-512", "sasl.username": user, "sasl.password": password}
    client = Client(config, name, topics.split(","))
    producer = Producer(config | {"enable.idempotence": True, "message.timeout.ms": 0, "compression.type": "lz4"})
    threading.Thread(target=serve_callbacks, args=(producer,), daemon=True).start()
    staged: list[list[str]] = []
    emit("ready")
    for command, *words in map(str.split, sys.stdin):
        if command == "send":
            try:
                produce(producer, words, partial(delivered, words[2]))
            except KafkaException as error:
                emit("rejected", error)
        elif command == "stage":
            staged.append(words)
        elif command == "end":
            threading.Thread(target=client.transact, args=(staged, words[0]), daemon=True).start()
            staged = []
        elif command == "consume":
            client.member += 1
            threading.Thread(target=client.consume, args=(client.member,), daemon=True).start()
        else:
            raise ValueError(command)
    os._exit(0)


if __name__ == "__main__":
    main()
