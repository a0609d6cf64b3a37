"""Confluent's Python serializers as a driver. conformance/registry/driver.go describes the protocol."""

import base64
import json
import sys
from typing import Any

from confluent_kafka import schema_registry as registry
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import (
    ProtobufDeserializer,
    ProtobufSerializer,
)
from confluent_kafka.serialization import SerializationContext
from google.protobuf import descriptor_pb2, json_format, message_factory

Object = dict[str, Any]


def message_class(request: Object) -> Any:
    files = descriptor_pb2.FileDescriptorSet.FromString(base64.b64decode(request["descriptors"]))
    pool = next(iter(message_factory.GetMessages(files.file).values())).DESCRIPTOR.file.pool
    return message_factory.GetMessageClass(pool.FindMessageTypeByName(request["message"]))


def serialize(client: Any, request: Object) -> Object:
    config = {"schema.id.serializer": registry.header_schema_id_serializer} if request["inHeader"] else {}
    value, kind = request["value"], request["format"]
    if kind == "PROTOBUF":
        message = message_class(request)
        config["normalize.schemas"] = request["normalize"]
        value, serializer = json_format.ParseDict(value, message()), ProtobufSerializer(message, client, config)
    else:
        references = []
        for r in request["references"]:
            client.register_schema(r["subject"], registry.Schema(r["schema"], kind))
            version = client.lookup_schema(r["subject"], registry.Schema(r["schema"], kind)).version
            references.append(registry.SchemaReference(r["name"], r["subject"], version))
        schema = registry.Schema(request["schema"], kind, references)
        if kind == "AVRO":
            serializer = AvroSerializer(client, schema, conf=config)
        else:
            serializer = JSONSerializer(schema, client, conf=config)
    headers: dict[str, bytes] = {}
    payload = serializer(value, SerializationContext(request["topic"], request["part"], headers))
    return {"payload": base64.b64encode(payload).decode(), "headers": {k: base64.b64encode(v).decode() for k, v in headers.items()}}


def deserialize(client: Any, request: Object) -> Object:
    headers = {k: base64.b64decode(v) for k, v in request.get("headers", {}).items()}
    record = base64.b64decode(request["payload"]), SerializationContext(request["topic"], request["part"], headers)
    if request["format"] == "AVRO":
        return {"value": AvroDeserializer(client)(*record)}
    if request["format"] == "JSON":
        return {"value": JSONDeserializer(None, schema_registry_client=client)(*record)}
    return {"value": json_format.MessageToDict(ProtobufDeserializer(message_class(request), schema_registry_client=client)(*record))}


def main() -> None:
    # With separate caches, the reader has to fetch every schema.
    writer, reader = (registry.SchemaRegistryClient({"url": sys.argv[1], "timeout": 120}) for _ in range(2))
    for line in sys.stdin:
        request = json.loads(line)
        try:
            response = serialize(writer, request) if "value" in request else deserialize(reader, request)
        except Exception as e:  # noqa: BLE001 - the suite reports it
            response = {"error": repr(e)}
        print(json.dumps(response), flush=True)


main()
