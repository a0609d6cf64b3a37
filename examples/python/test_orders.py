import pytest
from confluent_kafka import Consumer, Producer


def produce(cluster, topic, value):
    results = []
    producer = Producer({"bootstrap.servers": cluster.bootstrap_servers, "enable.idempotence": True})
    producer.produce(topic, value, on_delivery=lambda error, _: results.append(error))
    producer.flush(60)
    assert results == [None]


def consume(cluster, topic, count):
    config = {"bootstrap.servers": cluster.bootstrap_servers, "group.id": "test", "auto.offset.reset": "earliest"}
    with Consumer(config) as consumer:
        consumer.subscribe([topic])
        return [message.value() for message in consumer.consume(count, timeout=60)]


def test_an_order_arrives(gregor):
    produce(gregor, "orders", b"one book")
    assert consume(gregor, "orders", 1) == [b"one book"]


@pytest.mark.gregor(nodes=3, topics={"orders": {"partitions": 1, "replicas": 3}})
def test_orders_survive_a_crash(gregor):
    produce(gregor, "orders", b"before")
    gregor.node(1).kill()
    produce(gregor, "orders", b"after")
    assert consume(gregor, "orders", 2) == [b"before", b"after"]
