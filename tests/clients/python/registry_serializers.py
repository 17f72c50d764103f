"""Sends records through the broker with confluent-kafka's serializers of Avro, Protobuf and JSON Schema."""

import datetime
import decimal
import json
import uuid

from confluent_kafka.schema_registry import (
    Metadata,
    MetadataProperties,
    Schema,
    SchemaReference,
    header_schema_id_serializer,
    record_subject_name_strategy,
)
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from registry_common import (
    ORDER,
    Line,
    Order,
    Reason,
    Refund,
    closed_object,
    create,
    key_of,
    prefix,
    producer,
    read,
    record,
    refused,
    register_order_source,
    registry,
    run,
    same,
    send,
    value_of,
)

LOOK_UP = {"auto.register.schemas": False}
LATEST = {**LOOK_UP, "use.latest.version": True}


def round_trips(topic, serializer, deserializer, value, indexes=b""):
    """Sends a value with each way to find its schema and to name it. The arguments make a serializer and a deserializer."""
    create(topic, f"{topic}-normal")
    subject = f"{topic}-value"
    refused(40401, serializer(LOOK_UP), value, value_of(topic))
    refused(40401, serializer(LATEST), value, value_of(topic))
    data = serializer({})(value, value_of(topic))
    version = registry().get_latest_version(subject)
    head = prefix(version.schema_id) + indexes
    same(data[:len(head)], head)
    for settings in ({}, LOOK_UP, LATEST):
        same(serializer(settings)(value, value_of(topic)), data)

    headers = []
    in_header = serializer({"schema.id.serializer": header_schema_id_serializer})
    bare = {"key": in_header(value, key_of(topic, headers)), "value": in_header(value, value_of(topic, headers))}
    guid = b"\1" + uuid.UUID(version.guid).bytes + indexes
    same((headers, bare["value"]), ([("__key_schema_id", guid), ("__value_schema_id", guid)], data[len(head):]))
    same(registry().get_versions(subject), [1])

    same(send(producer(), topic, {"key": data, "value": data}, {**bare, "headers": headers}), [0, 1])
    for message in read(topic, 2):
        same(deserializer({})(message.key(), key_of(topic, message.headers())), value)
        same(deserializer({"use.latest.version": True})(message.value(), value_of(topic, message.headers())), value)

    context = value_of(f"{topic}-normal")
    normal = serializer({"normalize.schemas": True})(value, context)
    same(serializer({**LOOK_UP, "normalize.schemas": True})(value, context), normal)
    same(deserializer({})(normal, context), value)
    # The client fetches this schema, and looks up the text that it got.
    same(serializer({**LOOK_UP, "use.schema.id": version.schema_id})(value, value_of(topic)), data)


def avro():
    registry().register_schema("avro-money", record("Money", ("cents", "long")))
    schema = record(
        "Order", ("total", "shop.Money"), ("note", ["null", "string"], None), ("stock", {"type": "map", "values": "int"}),
        ("state", {"type": "enum", "name": "State", "symbols": ["NEW", "PAID"]}),
        ("rate", {"type": "bytes", "logicalType": "decimal", "scale": 2, "precision": 6}),
        ("due", {"type": "int", "logicalType": "date"}), references=[SchemaReference("shop.Money", "avro-money", 1)],
    )
    value = {"total": {"cents": -250}, "note": "thé", "stock": {"tea": 3}, "state": "PAID", "rate": decimal.Decimal("19.25"),
             "due": datetime.date(2024, 2, 29)}
    round_trips("avro", lambda conf: AvroSerializer(registry(), schema, conf=conf),
                lambda conf: AvroDeserializer(registry(), conf=conf), value)


def json_schema():
    registry().register_schema("json-money", closed_object("Money", {"cents": {"type": "integer"}}))
    schema = closed_object("Order", {"total": {"$ref": "money.json"}, "tags": {"type": "array", "items": {"type": "string"}}},
                           references=[SchemaReference("money.json", "json-money", 1)])
    round_trips("json", lambda conf: JSONSerializer(schema, registry(), conf=conf),
                lambda conf: JSONDeserializer(None, schema_registry_client=registry(), conf=conf),
                {"total": {"cents": -250}, "tags": ["thé"]})


def protobuf():
    round_trips("protobuf", lambda conf: ProtobufSerializer(Order, registry(), conf),
                lambda conf: ProtobufDeserializer(Order, conf, registry()), ORDER, indexes=b"\0")
    schema = registry().get_latest_version("protobuf-value").schema
    same(schema.references, [SchemaReference("shop/money.proto", "shop/money.proto", 1)])
    for line in ('import "google/type/date.proto";', "oneof payment {", "optional string note = 10;"):
        assert line in schema.schema_str, schema.schema_str


def message_indexes():
    """The reader finds the writer's message by these indexes, in the descriptor that the registry returns."""
    context = value_of("nested")
    for message, indexes in ((Refund(notes={"a": "b"}), b"\2\2"), (Line(sku="tea"), b"\4\0\0"), (Reason(text="late"), b"\4\2\2")):
        data = ProtobufSerializer(type(message), registry())(message, context)
        same(data, prefix(registry().get_latest_version("nested-value").schema_id) + indexes + message.SerializeToString())
        same(ProtobufDeserializer(type(message), None, registry())(data, context), message)
    same(registry().get_versions("nested-value"), [1])


def registered_as_source():
    """A build registers the source, and the programs have only descriptors."""
    context, schema_id = value_of("source"), register_order_source("source-value")
    data = ProtobufSerializer(Order, registry(), LATEST)(ORDER, context)
    same(data, prefix(schema_id) + b"\0" + ORDER.SerializeToString())
    same(ProtobufDeserializer(Order, None, registry())(data, context), ORDER)
    same(ProtobufDeserializer(Order, {"use.latest.version": True}, registry())(data, context), ORDER)
    same(ProtobufSerializer(Order, registry(), {**LOOK_UP, "use.schema.id": schema_id})(ORDER, context), data)


def known_types_as_references():
    context = value_of("known")
    data = ProtobufSerializer(Order, registry(), {"skip.known.types": False})(ORDER, context)
    same([it.subject for it in registry().get_latest_version("known-value").schema.references],
         ["shop/money.proto", "google/protobuf/timestamp.proto", "google/type/date.proto"])
    same(ProtobufDeserializer(Order, None, registry())(data, context), ORDER)


def evolution():
    def major(number):
        return Metadata(None, MetadataProperties({"major": number}), None)

    context = value_of("users")
    old = AvroSerializer(registry(), record("User", ("id", "int"), metadata=major("1")))({"id": 7}, context)
    second = record("User", ("id", "int"), ("name", "string", "nobody"), metadata=major("2"))
    new = AvroSerializer(registry(), second)({"id": 8, "name": "Ada"}, context)
    refused(409, AvroSerializer(registry(), record("User", ("id", "string"))), {"id": "9"}, context)
    same(AvroDeserializer(registry())(old, context), {"id": 7})
    same(AvroDeserializer(registry(), conf={"use.latest.version": True})(old, context), {"id": 7, "name": "nobody"})
    pinned = {"use.latest.with.metadata": {"major": "1"}}
    same(AvroDeserializer(registry(), conf=pinned)(new, context), {"id": 8})
    same(AvroSerializer(registry(), conf={**LOOK_UP, **pinned})({"id": 7}, context), old)
    same(AvroSerializer(registry(), conf=LATEST)({"id": 8, "name": "Ada"}, context), new)


def subjects_and_contexts():
    context = value_of("events")
    AvroSerializer(registry(), record("Click"), conf={"subject.name.strategy": record_subject_name_strategy})({}, context)
    same(json.loads(registry().get_latest_version("shop.Click").schema.schema_str)["name"], "Click")
    data = AvroSerializer(registry("/contexts/.eu"), Schema('{"type":"string"}'))("thé", context)
    same((data[:5], registry().get_versions(":.eu:events-value")), (prefix(1), [1]))
    same(AvroDeserializer(registry("/contexts/.eu"))(data, context), "thé")
    refused(40403, AvroDeserializer(registry()), prefix(9999) + data[5:], context)


run(avro, json_schema, protobuf, message_indexes, registered_as_source, known_types_as_references, evolution,
    subjects_and_contexts)
