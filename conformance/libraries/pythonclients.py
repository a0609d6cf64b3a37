"""The clients of librdkafka, kafka-python and aiokafka for the suite libraries.

usage: pythonclients.py LIBRARY BROKERS. clients.go describes the commands and the reports.
"""

import asyncio
import importlib
import os
import sys
import threading
import time
from collections.abc import Awaitable, Callable
from typing import Any

PARTITIONS = 3
INTERVAL = 0.3
RACK = "rack3"
USER = os.environ.get("SCRAM_USER", "")
PASSWORD = os.environ.get("SCRAM_PASSWORD", "")
paused = threading.Event()


class Client:
    """The steps of a client. A subclass has the calls of one library."""

    module_name = ""
    begin: Callable[[], object]
    commit: Callable[[], object]
    abort: Callable[[], object]

    def __init__(self, brokers: str, role: str, name: str, topics: str) -> None:
        self.module: Any = importlib.import_module(self.module_name)
        self.brokers = brokers
        self.role = role
        self.name = name
        self.topics = topics.split(",")
        self.reset = "latest" if role == "latest" else "earliest"
        self.sequence = 0
        self.client: Any = None

    def open_producer(self) -> None:
        raise NotImplementedError

    def send(self, partition: int, value: str) -> None:
        raise NotImplementedError

    def consume(self) -> None:
        raise NotImplementedError

    def close(self) -> None:
        raise NotImplementedError

    def is_fatal(self, error: Exception) -> bool:
        return False

    def report(self, event: str, *details: object) -> None:
        text = " ".join(map(str, details)).replace("\n", " ")
        os.write(1, f"{event} {self.name} {text}\n".encode())

    def report_read(self, topic: str, partition: int, offset: int, value: bytes | None) -> None:
        self.report("read", topic, partition, offset, (value or b"").decode(errors="replace"))

    def supervise(self) -> None:
        run = {"produce": self.produce, "idempotent": self.produce, "transact": self.transact}.get(self.role, self.consume)
        while True:
            try:
                run()
            except Exception as error:  # noqa: BLE001 - any exception ends an application
                self.report("crashed", repr(error))
            try:
                self.close()
            except Exception as error:  # noqa: BLE001 - the crash is already reported
                print(f"{self.name}: closing: {error!r}", file=sys.stderr)
            time.sleep(1)

    def sleep(self) -> None:
        time.sleep(INTERVAL)

    def next_value(self) -> str:
        self.sleep()
        while paused.is_set():
            self.report("paused")
            self.sleep()
        self.sequence += 1
        return f"{self.name}:{self.sequence}"

    def report_failure(self, error: Exception) -> None:
        if self.is_fatal(error):
            raise error
        self.report("failed", repr(error))

    def produce(self) -> None:
        self.open_producer()
        while True:
            value = self.next_value()
            try:
                self.send(self.sequence % PARTITIONS, value)
                self.report("acked", value)
            except Exception as error:  # noqa: BLE001 - the libraries also raise the exceptions of sockets and timers
                self.report_failure(error)

    def transact(self) -> None:
        self.open_producer()
        while True:
            value = self.next_value()
            self.begin()
            try:
                for partition in range(PARTITIONS):
                    self.send(partition, value)
                if self.sequence % 2 == 0:
                    self.report("committing", value)
                    self.commit()
                    self.report("acked", value)
                    continue
            except Exception as error:  # noqa: BLE001 - as in produce
                self.report_failure(error)
            self.abort()


class Librdkafka(Client):
    module_name = "confluent_kafka"

    def settings(self) -> dict[str, object]:
        by_role: dict[str, dict[str, object]] = {
            "idempotent": {"enable.idempotence": True},
            "transact": {"transactional.id": self.name},
            "rack": {"client.rack": RACK},
        }  # read_committed is the default
        settings = {"bootstrap.servers": self.brokers, "client.id": self.name} | by_role.get(self.role, {})
        if USER:
            settings |= {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "SCRAM-SHA-256"}
            settings |= {"sasl.username": USER, "sasl.password": PASSWORD}
        return settings

    def open_producer(self) -> None:
        self.client = self.module.Producer(self.settings())
        if self.role == "transact":
            self.client.init_transactions()
        self.begin = self.client.begin_transaction
        self.commit = self.client.commit_transaction
        self.abort = self.client.abort_transaction

    def send(self, partition: int, value: str) -> None:
        results: list[object] = []
        self.client.produce(self.topics[0], value, partition=partition, on_delivery=lambda error, _: results.append(error))
        while not results:
            self.client.poll(1)
        if results[0] is not None:
            raise self.module.KafkaException(results[0])

    def is_fatal(self, error: Exception) -> bool:
        # The binding raises a fatal error in several types, depending on the call.
        return not isinstance(error, self.module.KafkaException) or error.args[0].fatal() or error.args[0].name() == "_FATAL"

    def consume(self) -> None:
        self.client = self.module.Consumer(self.settings() | {"group.id": self.name, "auto.offset.reset": self.reset})
        self.client.subscribe(self.topics)
        while True:
            message = self.client.poll(1)
            if message is None:
                continue
            if message.error():
                self.report_failure(self.module.KafkaException(message.error()))
            else:
                self.report_read(message.topic(), message.partition(), message.offset(), message.value())

    def close(self) -> None:
        if isinstance(self.client, self.module.Consumer):
            self.client.close()


class KafkaPython(Client):
    module_name = "kafka"

    def settings(self) -> dict[str, object]:
        member: dict[str, object] = {"group_id": self.name, "auto_offset_reset": self.reset}
        by_role: dict[str, dict[str, object]] = {
            "idempotent": {"enable_idempotence": True},
            "transact": {"transactional_id": self.name},
            "consume": member,
            "latest": member,
            "rack": member | {"client_rack": RACK},
            "committed": member | {"isolation_level": "read_committed"},
        }
        settings = {"bootstrap_servers": self.brokers.split(","), "client_id": self.name} | by_role.get(self.role, {})
        if USER:
            settings |= {"security_protocol": "SASL_PLAINTEXT", "sasl_mechanism": "SCRAM-SHA-256"}
            settings |= {"sasl_plain_username": USER, "sasl_plain_password": PASSWORD}
        return settings

    def open_producer(self) -> None:
        self.client = self.module.KafkaProducer(**self.settings())
        if self.role == "transact":
            self.client.init_transactions()
        self.begin = self.client.begin_transaction
        self.commit = self.client.commit_transaction
        self.abort = self.client.abort_transaction

    def send(self, partition: int, value: str) -> None:
        self.client.send(self.topics[0], value.encode(), partition=partition).get()

    def consume(self) -> None:
        self.client = self.module.KafkaConsumer(*self.topics, **self.settings())
        for message in self.client:
            self.report_read(message.topic, message.partition, message.offset, message.value)

    def close(self) -> None:
        self.client.close()


class Aiokafka(KafkaPython):
    """aiokafka has kafka-python's settings. Each client has an event loop, which also runs between the steps."""

    module_name = "aiokafka"

    def supervise(self) -> None:
        self.loop = asyncio.new_event_loop()
        super().supervise()

    def wait(self, call: Callable[[], Awaitable[object]]) -> None:
        async def in_loop() -> None:
            await call()

        self.loop.run_until_complete(in_loop())

    def sleep(self) -> None:
        self.wait(lambda: asyncio.sleep(INTERVAL))

    def open_producer(self) -> None:
        async def start() -> None:
            self.client = self.module.AIOKafkaProducer(**self.settings())
            await self.client.start()

        self.wait(start)
        self.begin = lambda: self.wait(self.client.begin_transaction)
        self.commit = lambda: self.wait(self.client.commit_transaction)
        self.abort = lambda: self.wait(self.client.abort_transaction)

    def send(self, partition: int, value: str) -> None:
        self.wait(lambda: self.client.send_and_wait(self.topics[0], value.encode(), partition=partition))

    def consume(self) -> None:
        async def read() -> None:
            self.client = self.module.AIOKafkaConsumer(*self.topics, **self.settings())
            await self.client.start()
            async for message in self.client:
                self.report_read(message.topic, message.partition, message.offset, message.value)

        self.wait(read)

    def close(self) -> None:
        self.wait(self.client.stop)


def lock_code_generation() -> None:
    """Makes kafka-python generate its response classes and decoders in one thread at a time.

    If two of its clients do that at once, the process can no longer decode that response, whichever broker sends it.
    """
    lock = threading.RLock()

    def locked(generate: Callable[..., object]) -> Callable[..., object]:
        def call(*args: object, **options: object) -> object:
            with lock:
                return generate(*args, **options)

        return call

    versions = importlib.import_module("kafka.protocol.api_message").VersionSubscriptable
    versions.__getitem__ = locked(versions.__getitem__)
    structs = importlib.import_module("kafka.protocol.schemas.fields.struct").StructField
    structs.compiled_decode_from = locked(structs.compiled_decode_from)


def main(library: str, brokers: str) -> None:
    client = {"librdkafka": Librdkafka, "kafka-python": KafkaPython, "aiokafka": Aiokafka}[library]
    if client is KafkaPython:
        lock_code_generation()
    for line in sys.stdin:
        match line.split():
            case ["pause"]:
                paused.set()
            case ["resume"]:
                paused.clear()
            case [role, name, topics]:
                threading.Thread(target=client(brokers, role, name, topics).supervise, daemon=True).start()


if __name__ == "__main__":
    main(*sys.argv[1:])
