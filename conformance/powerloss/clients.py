"""The librdkafka clients of the suite powerloss. clients.go describes the commands and the events."""

import itertools
import os
import sys
import threading
import time
from typing import Any

import confluent_kafka as kafka  # type: ignore[import-not-found, unused-ignore]

PARTITIONS = 3
INTERVAL = 0.4
TIMEOUT = 60
# The binding raises a fatal error as any of these, depending on the call and on the callbacks that follow the error.
ERRORS: Any = (kafka.KafkaException, kafka.KafkaError, SystemError)


def cause(error: object) -> object:
    return getattr(error, "__cause__", None) or error


class Client:
    def __init__(self, brokers: str, name: str, group_or_transactional_id: str) -> None:
        self.name, self.id = name, group_or_transactional_id
        self.settings: dict[str, Any] = {"bootstrap.servers": brokers, "client.id": name, "reconnect.backoff.max.ms": 1000}
        self.stopping = False

    def run(self, role: str) -> None:
        try:
            getattr(self, role)()
            self.emit("stopped")
        except (*ERRORS, RuntimeError) as error:
            self.emit("fatal", error)

    def emit(self, event: str, *details: object) -> None:
        os.write(1, f"{event} {self.name} {' '.join(map(str, details))}\n".encode())

    def emit_record(self, event: str, message: Any) -> None:
        offset = -1 if message.offset() is None else message.offset()  # a retried batch may get no offset
        self.emit(event, message.topic(), message.partition(), offset, message.value().decode())

    def warn(self, error: object) -> None:
        sys.stderr.write(f"{time.strftime('%X')} {self.name}: {error}\n")

    def report(self, error: object, message: Any) -> None:
        if error or message.error():
            self.warn(error or message.error())
        else:
            self.emit_record("acked", message)

    def send(self, producer: Any, topic: str, sequence: int) -> None:
        for partition in range(PARTITIONS):
            producer.produce(topic, f"{self.name}:{sequence}", f"{self.name}:{sequence // 4}", partition, on_delivery=self.report)

    def produce(self) -> None:
        producer: Any = None
        for sequence in itertools.count():
            try:
                if producer is None:
                    producer = kafka.Producer(self.settings | {"enable.idempotence": True})
                if self.stopping:
                    producer.flush(TIMEOUT)
                    return
                self.send(producer, "plain", sequence)
                self.send(producer, "compacted", sequence)
                time.sleep(INTERVAL)
                producer.poll(0)
            except ERRORS as error:
                self.emit("fatal", cause(error))
                producer = None

    def abandon(self) -> None:
        self.transact(abandon=True)

    def transact(self, abandon: bool = False) -> None:
        """Commits no offsets, because send_offsets_to_transaction can hang after a restart of any broker, also of Kafka."""
        timeout_ms = 10_000 if abandon or "finished" in self.name else 60_000
        settings = self.settings | {"transactional.id": self.id, "transaction.timeout.ms": timeout_ms}
        producer: Any = None
        for sequence in itertools.count():
            if self.stopping and not abandon:
                return
            try:
                if producer is None:
                    producer = kafka.Producer(settings)
                    producer.init_transactions()
                producer.begin_transaction()
                self.send(producer, "transactions", sequence)
                producer.flush(TIMEOUT)
                time.sleep(INTERVAL)
                if self.stopping and abandon:
                    return
                if sequence % 2 == 0:
                    self.emit("committing", f"{self.name}:{sequence}")
                    producer.commit_transaction()
                    self.emit("committed", f"{self.name}:{sequence}")
                else:
                    producer.abort_transaction()
            except ERRORS as error:
                self.warn(cause(error))
                producer = self.abort_or_drop(producer)
                time.sleep(INTERVAL)

    def abort_or_drop(self, producer: Any) -> Any:
        """Returns the producer if it can continue after an error, and otherwise None."""
        try:
            producer.abort_transaction()
        except ERRORS as error:
            self.emit("fatal", cause(error))
            return None
        return producer

    def consume(self) -> None:
        settings = {"group.id": self.id, "isolation.level": "read_committed", "auto.offset.reset": "earliest", "enable.auto.commit": False}
        consumer: Any = kafka.Consumer(self.settings | settings | {"session.timeout.ms": 10_000, "check.crcs": True})
        positions: dict[tuple[str, int], Any] = {}

        def forget(*_: object) -> None:
            positions.clear()
            self.emit("unconfirmed")

        consumer.subscribe(["plain", "compacted", "transactions"], on_revoke=forget)
        while not self.stopping:
            time.sleep(INTERVAL)
            while (message := consumer.poll(0)) is not None:
                if message.error():
                    self.warn(message.error())
                    break
                self.emit_record("read", message)
                topic, partition, epoch = message.topic(), message.partition(), message.leader_epoch()
                positions[topic, partition] = kafka.TopicPartition(topic, partition, message.offset() + 1, leader_epoch=epoch)
            try:
                if positions and not any(p.error for p in consumer.commit(offsets=list(positions.values()), asynchronous=False)):
                    self.emit("confirmed")
            except kafka.KafkaException as error:
                self.warn(error)
            forget()
        consumer.close()

    def share(self) -> None:
        consumer: Any = kafka.ShareConsumer(self.settings | {"group.id": self.id})
        consumer.subscribe(["plain"])
        while not self.stopping:
            try:
                messages = list(consumer.poll(INTERVAL))
                for message in messages:
                    if message.error():
                        self.warn(message.error())
                    else:
                        self.emit_record("read", message)
                if messages and not any(consumer.commit_sync(TIMEOUT).values()):
                    self.emit("confirmed")
            except kafka.KafkaException as error:
                self.warn(error)
            self.emit("unconfirmed")
            time.sleep(INTERVAL)
        consumer.close()


def main(brokers: str) -> None:
    running: dict[str, Client] = {}
    for command, name, *rest in map(str.split, sys.stdin):
        if command == "stop":
            running.pop(name).stopping = True
        else:
            running[name] = Client(brokers, name, rest[0])
            threading.Thread(target=running[name].run, args=(command,), daemon=True).start()
    os._exit(0)


if __name__ == "__main__":
    main(sys.argv[1])
