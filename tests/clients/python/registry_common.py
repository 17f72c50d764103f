"""The schemas and helpers that the programs registry_*.py share. `REGISTRY` has the URL of the registry."""

import json
import os
import sys
import time
import traceback
import urllib.error
import urllib.request

from confluent_kafka import OFFSET_BEGINNING, Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic
from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient, SchemaRegistryError
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory, text_format, timestamp_pb2
from google.type import date_pb2

BOOTSTRAP = {"bootstrap.servers": os.environ["BOOTSTRAP"], "log_level": 2}
REGISTRY = os.environ["REGISTRY"]
PATIENCE = 60

MONEY_PROTO = """
name: "shop/money.proto" package: "shop" syntax: "proto3"
message_type {
  name: "Money"
  field { name: "cents" number: 1 label: LABEL_OPTIONAL type: TYPE_SINT64 }
  field { name: "currency" number: 2 label: LABEL_OPTIONAL type: TYPE_STRING }
}
"""
ORDER_PROTO = """
name: "shop/order.proto" package: "shop" syntax: "proto3"
dependency: ["shop/money.proto", "google/protobuf/timestamp.proto", "google/type/date.proto"]
message_type {
  name: "Order"
  field { name: "id" number: 1 label: LABEL_OPTIONAL type: TYPE_INT64 }
  field { name: "total" number: 2 label: LABEL_OPTIONAL type: TYPE_MESSAGE type_name: ".shop.Money" }
  field { name: "stock" number: 3 label: LABEL_REPEATED type: TYPE_MESSAGE type_name: ".shop.Order.StockEntry" }
  field { name: "lines" number: 4 label: LABEL_REPEATED type: TYPE_MESSAGE type_name: ".shop.Order.Line" }
  field { name: "at" number: 5 label: LABEL_OPTIONAL type: TYPE_MESSAGE type_name: ".google.protobuf.Timestamp" }
  field { name: "due" number: 6 label: LABEL_OPTIONAL type: TYPE_MESSAGE type_name: ".google.type.Date" }
  field { name: "state" number: 7 label: LABEL_OPTIONAL type: TYPE_ENUM type_name: ".shop.State" }
  field { name: "card" number: 8 label: LABEL_OPTIONAL type: TYPE_STRING oneof_index: 0 }
  field { name: "token" number: 9 label: LABEL_OPTIONAL type: TYPE_BYTES oneof_index: 0 }
  field { name: "note" number: 10 label: LABEL_OPTIONAL type: TYPE_STRING oneof_index: 1 proto3_optional: true }
  nested_type {
    name: "Line"
    field { name: "sku" number: 1 label: LABEL_OPTIONAL type: TYPE_STRING }
  }
  nested_type {
    name: "StockEntry" options { map_entry: true }
    field { name: "key" number: 1 label: LABEL_OPTIONAL type: TYPE_STRING }
    field { name: "value" number: 2 label: LABEL_OPTIONAL type: TYPE_INT32 }
  }
  oneof_decl { name: "payment" }
  oneof_decl { name: "_note" }
}
message_type {
  name: "Refund"
  field { name: "why" number: 1 label: LABEL_OPTIONAL type: TYPE_MESSAGE type_name: ".shop.Refund.Reason" }
  field { name: "notes" number: 2 label: LABEL_REPEATED type: TYPE_MESSAGE type_name: ".shop.Refund.NotesEntry" }
  nested_type {
    name: "NotesEntry" options { map_entry: true }
    field { name: "key" number: 1 label: LABEL_OPTIONAL type: TYPE_STRING }
    field { name: "value" number: 2 label: LABEL_OPTIONAL type: TYPE_STRING }
  }
  nested_type {
    name: "Reason"
    field { name: "text" number: 1 label: LABEL_OPTIONAL type: TYPE_STRING }
  }
}
enum_type { name: "State" value { name: "NEW" number: 0 } value { name: "PAID" number: 1 } }
"""

# The same two files as a person writes them.
MONEY_SOURCE = 'syntax = "proto3"; package shop; message Money { sint64 cents = 1; string currency = 2; }'
ORDER_SOURCE = """
syntax = "proto3";
package shop;
import "shop/money.proto";
import "google/protobuf/timestamp.proto";
import "google/type/date.proto";

// One purchase.
message Order {
  message Line { string sku = 1; }
  int64 id = 1;
  Money total = 2;
  map<string, int32> stock = 3;
  repeated Line lines = 4;
  google.protobuf.Timestamp at = 5;
  google.type.Date due = 6;
  State state = 7;
  oneof payment { string card = 8; bytes token = 9; }
  optional string note = 10;
}
message Refund {
  Reason why = 1;
  map<string, string> notes = 2;
  message Reason { string text = 1; }
}
enum State { NEW = 0; PAID = 1; }
"""


def message_classes():
    """The classes that protoc would generate from the two files."""
    pool = descriptor_pool.DescriptorPool()
    for known in (timestamp_pb2, date_pb2):
        pool.AddSerializedFile(known.DESCRIPTOR.serialized_pb)
    for text in (MONEY_PROTO, ORDER_PROTO):
        pool.AddSerializedFile(text_format.Parse(text, descriptor_pb2.FileDescriptorProto()).SerializeToString())
    names = ("Money", "Order", "Order.Line", "Refund", "Refund.Reason")
    return [message_factory.GetMessageClass(pool.FindMessageTypeByName(f"shop.{name}")) for name in names]


Money, Order, Line, Refund, Reason = message_classes()
ORDER = Order(
    id=2**53 + 1, total=Money(cents=-250, currency="€"), stock={"tea": 3}, lines=[Line(sku="tea"), Line(sku="cup")],
    at={"seconds": 1_700_000_000}, due={"year": 2024, "month": 2, "day": 29}, state="PAID", token=b"\x00\xff", note="",
)


def compact(value):
    return json.dumps(value, separators=(",", ":"))


def record(name, *fields, **more):
    """An Avro record as the registry prints it. A field is a name, a type, and perhaps a default."""
    fields = [dict(zip(("name", "type", "default"), field, strict=False)) for field in fields]
    return Schema(compact({"type": "record", "name": name, "namespace": "shop", "fields": fields}), "AVRO", **more)


def closed_object(title, properties, **more):
    """A JSON Schema that requires all of its properties, and allows no others."""
    schema = {"title": title, "type": "object", "properties": properties, "required": list(properties)}
    return Schema(compact({**schema, "additionalProperties": False}), "JSON", **more)


def registry(path=""):
    """A new client. A client caches answers, so only a new one is sure to ask the registry."""
    # Plain HTTP needs no certificates, and loading them takes longer than a request.
    return SchemaRegistryClient({"url": REGISTRY + path, "timeout": PATIENCE, "max.retries": 0, "ssl.ca.location": False})


def register_order_source(subject):
    registry().register_schema("money-source", Schema(MONEY_SOURCE, "PROTOBUF"))
    reference = SchemaReference("shop/money.proto", "money-source", 1)
    return registry().register_schema(subject, Schema(ORDER_SOURCE, "PROTOBUF", [reference]))


def same(actual, expected):
    assert actual == expected, f"{actual!r} instead of {expected!r}"


def refused(code, call, *arguments, **options):
    """Returns the message of a call that must fail with this code."""
    try:
        answer = call(*arguments, **options)
    except SchemaRegistryError as error:
        assert (error.http_status_code, error.error_code) == (int(str(code)[:3]), code), f"{error} instead of {code}"
        return error.error_message
    raise AssertionError(f"{answer!r} instead of the error {code}")


def http(method, url, body=None, headers=None):
    """Returns the status and the JSON of the answer."""
    data = None if body is None else json.dumps(body).encode()
    request = urllib.request.Request(url, data, {"Content-Type": "application/json", **(headers or {})}, method=method)
    try:
        answer = urllib.request.urlopen(request, timeout=PATIENCE)
    except urllib.error.HTTPError as error:
        answer = error
    with answer:
        return answer.status, json.loads(answer.read() or "null")


def value_of(topic, headers=None):
    return SerializationContext(topic, MessageField.VALUE, headers)


def key_of(topic, headers=None):
    return SerializationContext(topic, MessageField.KEY, headers)


def prefix(schema_id):
    return b"\0" + schema_id.to_bytes(4, "big")


def create(*topics, partitions=1, config=None):
    admin = AdminClient(BOOTSTRAP)
    for future in admin.create_topics([NewTopic(topic, partitions, 1, config=config or {}) for topic in topics]).values():
        future.result()


def producer(settings=None):
    return Producer({**BOOTSTRAP, "linger.ms": 0, **(settings or {})})


def send(sender, topic, *records):
    """Sends records, each a dictionary with a key, a value or headers. Returns the offset or the error's name of each."""
    outcomes = []

    def delivered(error, message):
        outcomes.append(error.name() if error else message.offset())

    # With the leader known, the records do not wait for the client's next scan of its topics.
    sender.list_topics(topic, PATIENCE)
    for fields in records:
        sender.produce(topic, partition=0, on_delivery=delivered, **fields)
    same(sender.flush(PATIENCE), 0)
    return outcomes


def read(topic, count, partition=0):
    """The first committed records of a partition."""
    consumer = Consumer({**BOOTSTRAP, "group.id": "reader", "enable.auto.commit": False, "fetch.wait.max.ms": 10})
    consumer.list_topics(topic, PATIENCE)
    consumer.assign([TopicPartition(topic, partition, OFFSET_BEGINNING)])
    messages = consumer.consume(count, PATIENCE)
    consumer.close()
    same([message.error() for message in messages], [None] * count)
    return messages


def run(*steps):
    """Runs all steps, also after a failure."""
    failed = []
    for step in steps:
        began = time.monotonic()
        try:
            step()
        except Exception:  # noqa: BLE001
            traceback.print_exc()
            failed.append(step.__name__)
        print(f"{step.__name__}: {time.monotonic() - began:.2f} s", flush=True)
    print(json.dumps({"client": "confluent-kafka", "ok": not failed, "failed": failed}))
    sys.exit(1 if failed else 0)
