"""Changes the protocol of a group under traffic, one consumer at a time, and changes it back.

usage: rolling.py BROKER FOLDER JAVA_COMMAND...

The group has a dynamic and a static consumer each of Java and librdkafka. All print their events as Kafka's
VerifiableConsumer does. No partition may have two readers at a time, every record must be read, and no consumer may fail.
"""

import itertools
import json
import math
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import confluent_kafka as kafka  # type: ignore[import-not-found, unused-ignore]
from confluent_kafka import admin  # type: ignore[import-not-found, unused-ignore]

NAME = "rolling"  # of the group and the topic
PATIENCE_SECONDS = 180
ROUND = [("java", None), ("librdkafka", "a"), ("librdkafka", None), ("java", "b")]  # library and group.instance.id


def emit(name: str, **fields: object) -> None:
    print(json.dumps({"name": name, "timestamp": time.time_ns() // 1_000_000, **fields}), flush=True)


def consume(broker: str, protocol: str, instance: str) -> None:
    """Runs a librdkafka consumer until SIGTERM."""
    config: dict[str, Any] = {"bootstrap.servers": broker, "group.id": NAME, "group.protocol": protocol, "auto.offset.reset": "earliest"}
    if protocol == "classic":
        config |= {"partition.assignment.strategy": "cooperative-sticky", "heartbeat.interval.ms": 300}
    if instance:
        config["group.instance.id"] = instance
    stopped = threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: stopped.set())

    def report(name: str) -> Callable[[Any, Any], None]:
        return lambda _, partitions: emit(name, partitions=[{"partition": p.partition} for p in partitions])

    consumer = kafka.Consumer(config)
    consumer.subscribe([NAME], on_assign=report("partitions_assigned"), on_revoke=report("partitions_revoked"))
    emit("startup_complete")
    while not stopped.is_set():
        if (record := consumer.poll(0.1)) is None:
            continue
        if error := record.error():
            sys.exit(f"consumer error: {error}")
        emit("record_data", partition=record.partition(), offset=record.offset())
    consumer.close()
    emit("shutdown_complete")


class Process:
    """A consumer, and the file with its events."""

    def __init__(self, command: list[str], path: Path) -> None:
        self.path = path
        self.ended_ms = math.inf
        with path.open("w") as out:
            self.process = subprocess.Popen(command, stdout=out)
        wait_for(f"{path.name} starts", lambda: any(self.events("startup_complete")))

    def events(self, *names: str) -> Iterator[Any]:
        for line in self.path.read_text().splitlines(keepends=True):
            if line.startswith("{") and line.endswith("\n") and (event := json.loads(line))["name"] in names:
                yield event

    def stop(self) -> None:
        if self.process.poll() is not None:
            sys.exit(f"{self.path.name} has failed")
        self.process.terminate()
        self.process.wait(PATIENCE_SECONDS)
        self.ended_ms = time.time_ns() // 1_000_000

    def tenures(self) -> Iterator[tuple[int, float, float]]:
        """Yields each partition that the consumer has had, with the start and the end in ms."""
        since: dict[int, float] = {}
        for event in self.events("partitions_assigned", "partitions_revoked"):
            for partition in (p["partition"] for p in event["partitions"]):
                if event["name"] == "partitions_assigned":
                    since.setdefault(partition, event["timestamp"])
                elif partition in since:
                    yield partition, since.pop(partition), event["timestamp"]
        for partition, start in since.items():
            yield partition, start, self.ended_ms


def wait_for(what: str, is_true: Callable[[], bool]) -> None:
    deadline = time.monotonic() + PATIENCE_SECONDS
    while not is_true():
        if time.monotonic() > deadline:
            sys.exit(f"timed out waiting until {what}")
        time.sleep(0.2)


class Trial:
    def __init__(self, broker: str, folder: Path, java: list[str]) -> None:
        self.broker, self.folder, self.java = broker, folder, java
        self.admin = admin.AdminClient({"bootstrap.servers": broker})
        self.partitions = 8
        self.processes: list[Process] = []
        self.written: list[tuple[int, int]] = []
        self.stopped = threading.Event()

    def produce(self) -> None:
        producer = kafka.Producer({"bootstrap.servers": self.broker, "topic.metadata.refresh.interval.ms": 200})

        def delivered(error: Any, record: Any) -> None:
            if error is None:
                self.written.append((record.partition(), record.offset()))

        for key in itertools.takewhile(lambda _: not self.stopped.wait(0.01), itertools.count()):
            producer.produce(NAME, key=str(key), value="v", on_delivery=delivered)
            producer.poll(0)
        producer.flush()

    def start(self, library: str, instance: str | None, protocol: str) -> Process:
        path = self.folder / f"{len(self.processes)}-{library}-{protocol}"
        command = [sys.executable, __file__, "consume", self.broker, protocol, instance or ""]
        if library == "java":
            config = self.folder / f"{protocol}.properties"
            config.write_text("metadata.max.age.ms=1000\n" + ("heartbeat.interval.ms=300\n" if protocol == "classic" else ""))
            command = [*self.java, "org.apache.kafka.tools.VerifiableConsumer", "--bootstrap-server", self.broker, "--verbose"]
            command += ["--topic", NAME, "--group-id", NAME, "--group-protocol", protocol, "--command-config", str(config)]
            command += ["--assignment-strategy", "org.apache.kafka.clients.consumer.CooperativeStickyAssignor"]
            command += ["--group-instance-id", instance] if instance else []
        self.processes.append(Process(command, path))
        return self.processes[-1]

    def settle(self, members: list[Process], protocol: str) -> None:
        """Waits until the group has the protocol, the members share the partitions, and the records so far are read."""

        def is_shared() -> bool:
            held = [[partition for partition, _, end in m.tenures() if end == math.inf] for m in members]
            return all(held) and sorted(itertools.chain(*held)) == list(range(self.partitions))

        def has_protocol() -> bool:
            group = self.admin.describe_consumer_groups([NAME])[NAME].result()
            return bool(group.type.name.lower() == protocol and group.state.name == "STABLE" and len(group.members) == len(members))

        wait_for(f"the {protocol} group is stable, and each partition has a reader", lambda: has_protocol() and is_shared())
        written = set(self.written)
        wait_for("all records are read", lambda: written <= set(self.read()))

    def read(self) -> list[tuple[int, int]]:
        return [(e["partition"], e["offset"]) for p in self.processes for e in p.events("record_data")]

    def check_readers(self) -> None:
        tenures = sorted((*tenure, p.path.name) for p in self.processes for tenure in p.tenures())
        for (partition, _, end, first), (other, start, _, second) in itertools.pairwise(tenures):
            if partition == other and start < end:
                sys.exit(f"{second} got partition {partition} at {start}, but {first} had it until {end}")

    def run(self) -> None:
        self.admin.create_topics([admin.NewTopic(NAME, self.partitions)])[NAME].result()
        traffic = threading.Thread(target=self.produce, daemon=True)
        traffic.start()
        members = [self.start(library, instance, "classic") for library, instance in ROUND]
        self.settle(members, "classic")
        # Both directions convert the group at the restart of a static member, which does not change the membership.
        for protocol, order in ("consumer", [3, 2, 1, 0]), ("classic", [0, 1, 2, 3]):
            for i in order:
                members[i].stop()
                if ROUND[i][1] == "b":
                    self.partitions += 2
                    self.admin.create_partitions([admin.NewPartitions(NAME, self.partitions)])[NAME].result()
                members[i] = self.start(*ROUND[i], protocol)
            self.settle(members, protocol)
        self.stopped.set()
        traffic.join()
        self.settle(members, "classic")
        self.check_readers()
        for m in members:
            m.stop()
        read = self.read()
        print(f"{len(self.written)} records, of which {len(read) - len(set(read))} were read twice")


def main() -> None:
    if sys.argv[1] == "consume":
        consume(*sys.argv[2:])
        return
    trial = Trial(sys.argv[1], Path(sys.argv[2]), sys.argv[3:])
    try:
        trial.run()
    finally:
        for p in trial.processes:
            p.process.kill()


if __name__ == "__main__":
    main()
