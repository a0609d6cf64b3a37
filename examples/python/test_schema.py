import pytest
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from test_orders import consume, produce

ORDER = '{"type": "record", "name": "Order", "fields": [{"name": "item", "type": "string"}]}'


@pytest.mark.gregor(registry=True, topics=["orders"])
def test_an_avro_order_arrives(gregor):
    registry = SchemaRegistryClient({"url": gregor.registry_url})
    context = SerializationContext("orders", MessageField.VALUE)
    produce(gregor, "orders", AvroSerializer(registry, ORDER)({"item": "book"}, context))

    [value] = consume(gregor, "orders", 1)
    assert AvroDeserializer(registry)(value, context) == {"item": "book"}
    assert registry.get_subjects() == ["orders-value"]
