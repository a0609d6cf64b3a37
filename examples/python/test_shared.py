import pytest
from gregor import Cluster
from test_orders import consume, produce


@pytest.fixture(scope="session")
def kafka():
    with Cluster(settings={"auto.create.topics.enable": False}) as cluster:
        yield cluster


@pytest.mark.parametrize("topic", ["invoices", "refunds"])
def test_each_test_has_its_own_topic(kafka, topic):
    kafka.create_topic(topic, partitions=3)
    produce(kafka, topic, b"42")
    assert consume(kafka, topic, 1) == [b"42"]
