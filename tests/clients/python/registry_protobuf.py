"""Uses confluent-kafka's Protobuf serializer with editions, custom options, and schemas that another registry has stored."""

from confluent_kafka.schema_registry import Schema
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory, text_format, timestamp_pb2
from registry_common import REGISTRY, compact, create, http, prefix, producer, registry, run, same, send, value_of

LOOK_UP = {"auto.register.schemas": False}
LATEST = {**LOOK_UP, "use.latest.version": True}
NORMALIZE = {"normalize.schemas": True}

OPTIONS_PROTO = """
name: "acme/options.proto" package: "acme" syntax: "proto3" dependency: "google/protobuf/descriptor.proto"
extension { name: "pii" number: 50000 label: LABEL_OPTIONAL type: TYPE_BOOL extendee: ".google.protobuf.FieldOptions" }
"""
USER_PROTO = """
name: "acme/user.proto" package: "acme" syntax: "proto3" dependency: "acme/options.proto"
message_type { name: "User" field { name: "email" number: 1 label: LABEL_OPTIONAL type: TYPE_STRING } }
"""
PII_OPTION = b"\x80\xb5\x18\x01"

EVENT_PROTO = """
name: "event.proto" package: "e" syntax: "editions" edition: EDITION_%s
options { features { field_presence: IMPLICIT } }
message_type {
  name: "Event" reserved_name: "old"
  field { name: "id" number: 1 label: LABEL_OPTIONAL type: TYPE_INT32 options { features { field_presence: LEGACY_REQUIRED } } }
  field { name: "count" number: 2 label: LABEL_OPTIONAL type: TYPE_INT32 }
  field { name: "sizes" number: 3 label: LABEL_REPEATED type: TYPE_INT32 }
  field { name: "cause" number: 4 label: LABEL_OPTIONAL type: TYPE_MESSAGE type_name: ".e.Event"
          options { features { message_encoding: DELIMITED } } }
  field { name: "note" number: 5 label: LABEL_OPTIONAL type: TYPE_STRING options { features { utf8_validation: NONE } } }
}
"""
EVENT_SOURCE = """
edition = "%s";
package e;
option features.field_presence = IMPLICIT;
message Event {
  reserved old;
  int32 id = 1 [features.field_presence = LEGACY_REQUIRED];
  int32 count = 2;
  repeated int32 sizes = 3;
  Event cause = 4 [features.message_encoding = DELIMITED];
  string note = 5 [features.utf8_validation = NONE];
}
"""

NOTE_PROTO = """
name: "note.proto" syntax: "proto3" dependency: "google/protobuf/timestamp.proto"
message_type {
  name: "Note"
  field { name: "text" number: 1 label: LABEL_OPTIONAL type: TYPE_STRING oneof_index: 0 proto3_optional: true }
  field { name: "at" number: 2 label: LABEL_OPTIONAL type: TYPE_MESSAGE type_name: ".google.protobuf.Timestamp" }
  oneof_decl { name: "_text" }
}
"""
# It lacks its import, and has a label in a oneof.
INHERITED_NOTE = 'syntax = "proto3"; message Note { google.protobuf.Timestamp at = 2; oneof _text { optional string text = 1; } }'


def file_of(text):
    return text_format.Parse(text, descriptor_pb2.FileDescriptorProto())


def message_class(name, *files):
    pool = descriptor_pool.DescriptorPool()
    for known in (descriptor_pb2, timestamp_pb2):
        pool.AddSerializedFile(known.DESCRIPTOR.serialized_pb)
    for file in files:
        pool.AddSerializedFile(file.SerializeToString())
    return message_factory.GetMessageClass(pool.FindMessageTypeByName(name))


def round_trip(topic, message, *all_settings):
    """Each of the settings must find the subject's only version. Returns the record."""
    kind, context = type(message), value_of(topic)
    records = [ProtobufSerializer(kind, registry(), settings)(message, context) for settings in all_settings]
    same(registry().get_versions(f"{topic}-value"), [1])
    data = prefix(registry().get_latest_version(f"{topic}-value").schema_id) + b"\0" + message.SerializeToString()
    same(records, [data] * len(records))
    for settings in ({}, {"use.latest.version": True}):
        same(ProtobufDeserializer(kind, settings, registry())(data, context), message)
    return data


def inherited():
    create("_schemas", config={"cleanup.policy": "compact"})
    place = {"subject": "notes-value", "version": 1}
    value = {**place, "id": 70, "schemaType": "PROTOBUF", "schema": INHERITED_NOTE}
    same(send(producer(), "_schemas", {"key": compact({"keytype": "SCHEMA", **place, "magic": 1}), "value": compact(value)}), [0])
    note = message_class("Note", file_of(NOTE_PROTO))(text="", at={"seconds": 1})
    round_trip("notes", note, {}, NORMALIZE, LOOK_UP, LATEST, {**LOOK_UP, "use.schema.id": 70})


def custom_options():
    user = file_of(USER_PROTO)
    user.message_type[0].field[0].options.MergeFromString(PII_OPTION)
    message = message_class("acme.User", file_of(OPTIONS_PROTO), user)(email="a@example.com")
    every_import = {"skip.known.types": False}
    round_trip("users", message, every_import, {**every_import, **LOOK_UP}, {**every_import, **NORMALIZE}, LATEST)
    same(registry().get_versions("google/protobuf/descriptor.proto"), [1])
    assert "[(acme.pii) = true]" in registry().get_latest_version("users-value").schema.schema_str


def editions():
    for year in ("2023", "2024", "2026"):
        event = message_class("e.Event", file_of(EVENT_PROTO % year))(id=0, sizes=[1, 2], cause={"id": 1, "count": 2})
        round_trip(f"descriptor-{year}", event, {}, NORMALIZE, LOOK_UP, LATEST)
        topic = f"source-{year}"
        registry().register_schema(f"{topic}-value", Schema(EVENT_SOURCE % year, "PROTOBUF"))
        data = round_trip(topic, event, {}, LOOK_UP, LATEST)

        create(topic)
        same(http("PUT", f"{REGISTRY}/config/{topic}-value", {"validation": "STRICT"})[0], 200)
        same(send(producer(), topic, {"value": data}), [0])
        # This is the field `cause` with a length prefix.
        same(send(producer(), topic, {"value": data[:6] + b"\x08\x00\x22\x02\x08\x01"}), ["INVALID_RECORD"])


run(inherited, custom_options, editions)
