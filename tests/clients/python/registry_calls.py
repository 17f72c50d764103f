"""Calls the methods of confluent-kafka's SchemaRegistryClient, and checks answers and error codes. The registry begins empty."""

import base64
import json
import uuid

from confluent_kafka.schema_registry import (
    ConfigCompatibilityLevel,
    Metadata,
    MetadataProperties,
    MetadataTags,
    Rule,
    RuleKind,
    RuleMode,
    RuleParams,
    RuleSet,
    Schema,
    SchemaReference,
    ServerConfig,
)
from google.protobuf import descriptor_pb2
from registry_common import closed_object, record, refused, registry, run, same

FIRST = record("User", ("id", "int"))
SECOND = record("User", ("id", "int"), ("name", "string", ""))
# It reads the data of SECOND, but not that of FIRST.
THIRD = record("User", ("id", "int"), ("name", "string"))
BROKEN = record("User", ("id", "boolean"))


def properties(**values):
    return Metadata(None, MetadataProperties(values), None)


def empty():
    client = registry()
    same(sorted(client.get_schema_types()), ["AVRO", "JSON", "PROTOBUF"])
    same((client.get_subjects(), client.get_contexts()), ([], ["."]))
    same((client.get_compatibility(), client.get_global_mode()), ("BACKWARD", "READWRITE"))
    for call in (client.get_versions, client.get_latest_version, client.get_version, client.delete_subject):
        refused(40401, call, "users")
    refused(40401, client.lookup_schema, "users", FIRST)
    for call in (client.get_schema, client.get_subjects_by_schema_id, client.get_schema_versions):
        refused(40403, call, 1)
    refused(40403, client.get_schema_by_guid, str(uuid.UUID(int=1)))


def registration():
    client = registry()
    first = client.register_schema_full_response("users", FIRST)
    same((first.schema_id, first.version, first.schema.schema_str), (1, 1, FIRST.schema_str))
    same(client.register_schema("users", SECOND), 2)
    same(client.register_schema("user/ö s", FIRST), 1)
    same(registry().register_schema("users", Schema(json.dumps(json.loads(FIRST.schema_str), indent=2))), 1)

    same(registry().get_schema(2).schema_str, SECOND.schema_str)
    same(registry().get_schema(2, "users").schema_type, "AVRO")
    same(registry().get_schema_by_guid(first.guid).schema_str, FIRST.schema_str)
    found = registry().lookup_schema("user/ö s", FIRST)
    same((found.subject, found.version, found.schema_id, found.guid), ("user/ö s", 1, 1, first.guid))
    for latest in (client.get_latest_version("users"), client.get_version("users"), client.get_version("users", -1)):
        same((latest.subject, latest.version, latest.schema_id, latest.schema.schema_str), ("users", 2, 2, SECOND.schema_str))

    refused(40402, client.get_version, "users", 3)
    refused(42202, client.get_version, "users", 0)
    refused(42202, client.get_version, "users", "newest")
    refused(40403, client.lookup_schema, "users", THIRD)
    for kind, text in (("AVRO", '{"type":"nothing"}'), ("JSON", "{"), ("PROTOBUF", "message {"), ("XML", "<a/>")):
        refused(42201, client.register_schema, "invalid", Schema(text, kind))
    refused(42208, client.register_schema, "a\x01b", FIRST)


def lists():
    client = registry()
    same(client.get_subjects(), ["user/ö s", "users"])
    same(client.get_subjects(subject_prefix="users"), ["users"])
    same((client.get_subjects(limit=1), client.get_subjects(offset=1)), (["user/ö s"], ["users"]))
    same((client.get_versions("users"), client.get_versions("users", offset=1, limit=1)), ([1, 2], [2]))
    same(sorted(client.get_subjects_by_schema_id(1)), ["user/ö s", "users"])
    same(len(client.get_subjects_by_schema_id(1, limit=1)), 1)
    same([(it.subject, it.version) for it in client.get_schema_versions(2)], [("users", 2)])


def compatibility():
    client = registry()
    same([client.test_compatibility("users", it, verbose=True) for it in (THIRD, BROKEN)], [True, False])
    same(client.test_compatibility("users", THIRD, version=1), False)
    refused(40402, client.test_compatibility, "users", THIRD, version=9)
    message = refused(409, client.register_schema, "users", record("User", ("id", "int"), ("email", "string")))
    assert "email" in message, message

    same(client.test_compatibility_all_versions("users", THIRD), True)
    refused(40408, client.get_compatibility, "users")
    same(client.set_compatibility("users", "backward_transitive"), {"compatibility": "BACKWARD_TRANSITIVE"})
    same((client.get_compatibility("users"), client.get_compatibility()), ("BACKWARD_TRANSITIVE", "BACKWARD"))
    same(client.test_compatibility_all_versions("users", THIRD), False)
    refused(409, client.register_schema, "users", THIRD)
    refused(42203, client.set_compatibility, "users", "sideways")
    same(client.delete_config("users").compatibility_level, ConfigCompatibilityLevel.BACKWARD_TRANSITIVE)
    refused(40408, client.get_config, "users")

    same(client.set_compatibility(level="none"), {"compatibility": "NONE"})
    same(client.test_compatibility("users", BROKEN), True)
    same(client.delete_config().compatibility_level, ConfigCompatibilityLevel.NONE)
    same(client.get_config().compatibility_level, ConfigCompatibilityLevel.BACKWARD)


def normalization():
    spellings = {
        "AVRO": ('{"type":"string","a":"1","b":"2"}', '{"type":"string","b":"2","a":"1"}'),
        "JSON": ('{"type":"string","title":"a"}', '{"title":"a","type":"string"}'),
        "PROTOBUF": [f'syntax = "proto3"; message M {{ {it} }}' for it in ("bool b = 2; bool a = 1;", "bool a=1; bool b=2;")],
    }
    for kind, texts in spellings.items():
        client = registry()
        schemas = [Schema(text, kind) for text in texts]
        ids = [client.register_schema(f"normal-{kind}", it, normalize_schemas=True) for it in schemas]
        same(ids[0], ids[1])
        same([client.lookup_schema(f"normal-{kind}", it, normalize_schemas=True).schema_id for it in schemas], ids)
        same(len({client.register_schema(f"plain-{kind}", it) for it in schemas}), 2)


def descriptors():
    client = registry()
    source = 'syntax = "proto3";\npackage shop;\n\nmessage Tag {\n  string text = 1;\n}\n'
    tag = client.register_schema_full_response("tags", Schema(source, "PROTOBUF"))
    serialized = registry().get_schema(tag.schema_id, fmt="serialized").schema_str
    file = descriptor_pb2.FileDescriptorProto.FromString(base64.b64decode(serialized))
    same((file.package, [(it.name, it.field[0].name) for it in file.message_type]), ("shop", [("Tag", "text")]))
    same(registry().get_schema_by_guid(tag.guid, fmt="serialized").schema_str, serialized)
    same(client.get_latest_version("tags", fmt="serialized").schema.schema_str, serialized)
    same(client.get_version("tags", 1, fmt="serialized").schema.schema_str, serialized)
    same(client.lookup_schema("tags", Schema(serialized, "PROTOBUF")).schema_id, tag.schema_id)
    same(registry().get_schema(tag.schema_id).schema_str, source)


def references():
    client = registry()
    client.register_schema("address", record("Address", ("city", "string")))
    reference = SchemaReference("shop.Address", "address", 1)
    shop = client.register_schema("shops", record("Shop", ("at", "Address"), references=[reference]))
    same(registry().get_schema(shop).references, [reference])
    same((client.get_referenced_by("address", 1), client.get_referenced_by("shops")), ([shop], []))
    refused(40402, client.get_referenced_by, "address", 2)
    refused(42201, client.register_schema, "stores", record("Store", ("at", "Address")))
    dangling = SchemaReference("shop.Address", "address", 2)
    refused(42201, client.register_schema, "stores", record("Store", ("at", "Address"), references=[dangling]))
    refused(42206, client.delete_version, "address", 1)
    refused(42206, client.delete_subject, "address")
    same((client.delete_subject("shops"), client.delete_subject("address")), ([1], [1]))


def deletion():
    client = registry()
    schemas = [record("Gone", ("id", kind)) for kind in ("int", "long", "double")]
    ids = [client.register_schema("gone", it) for it in schemas]
    refused(40407, client.delete_version, "gone", 1, permanent=True)
    same(client.delete_version("gone", 1), 1)
    refused(40406, client.delete_version, "gone", 1)
    refused(40402, client.get_version, "gone", 1)
    refused(40403, client.lookup_schema, "gone", schemas[0])
    same((client.get_versions("gone"), client.get_versions("gone", deleted=True)), ([2, 3], [1, 2, 3]))
    same(registry().get_version("gone", 1, deleted=True).schema_id, ids[0])
    same(registry().lookup_schema("gone", schemas[0], deleted=True).version, 1)
    same(registry().get_schema(ids[0]).schema_str, schemas[0].schema_str)
    same(client.get_subjects_by_schema_id(ids[0], deleted=True), ["gone"])
    same([it.version for it in client.get_schema_versions(ids[0], deleted=True)], [1])
    same(client.delete_version("gone", 1, permanent=True), 1)
    refused(40403, registry().get_schema, ids[0])

    refused(40405, client.delete_subject, "gone", permanent=True)
    same(client.delete_subject("gone"), [2, 3])
    refused(40404, client.delete_subject, "gone")
    refused(40401, client.get_versions, "gone")
    same((client.get_subjects("gone"), client.get_subjects("gone", deleted=True)), ([], ["gone"]))
    same(client.delete_subject("gone", permanent=True), [2, 3])
    same(client.get_subjects("gone", deleted=True), [])
    same(registry().register_schema("gone", record("Back")), ids[2] + 1)


def modes():
    client = registry()
    refused(40409, client.get_mode, "users")
    same((client.update_mode("users", "READONLY"), client.get_mode("users")), ("READONLY", "READONLY"))
    refused(42205, client.register_schema, "users", THIRD)
    refused(42205, client.delete_subject, "users")
    refused(42204, client.update_mode, "users", "WRITEONLY")
    same(client.delete_mode("users"), "READONLY")
    refused(42205, client.update_mode, "users", "IMPORT")
    same((client.update_mode("users", "IMPORT", force=True), client.delete_mode("users")), ("IMPORT", "IMPORT"))

    refused(42205, client.update_global_mode, "IMPORT")
    same((client.update_global_mode("READONLY"), client.get_global_mode()), ("READONLY", "READONLY"))
    refused(42205, client.register_schema, "frozen", FIRST)
    same(client.update_global_mode("READWRITE"), "READWRITE")
    same(client.register_schema("frozen", FIRST), 1)


def contexts():
    client = registry()
    same(client.register_schema(":.eu:users", BROKEN), 1)
    same(registry("/contexts/.eu").register_schema("teams", FIRST), 2)
    same((client.get_contexts(), client.get_contexts(offset=1, limit=1)), ([".", ".eu"], [".eu"]))
    same(client.get_subjects(":.eu:"), [":.eu:teams", ":.eu:users"])
    same(registry().get_schema(1).schema_str, FIRST.schema_str)
    same(registry().get_schema(1, ":.eu:users").schema_str, BROKEN.schema_str)
    same(registry("/contexts/.eu").get_schema(1).schema_str, BROKEN.schema_str)
    same(client.get_latest_version(":.eu:teams").guid, client.get_version("users", 1).guid)
    client.set_compatibility(":.eu:", "NONE")
    same([client.test_compatibility(it, record("Other")) for it in (":.eu:users", "users")], [True, False])


def metadata_and_rules():
    client = registry()
    metadata = Metadata(MetadataTags({"**.id": ["PII"]}), MetadataProperties({"major": "1"}), ["secret"])
    rule = Rule("positive", "Ids begin at 1.", RuleKind.CONDITION, RuleMode.WRITE, "CEL", ["PII"], RuleParams({"a": "b"}),
                "message.id > 0", "NONE", "ERROR", True)
    plain = client.register_schema("contracts", record("Contract"))
    full = client.register_schema("contracts", record("Contract", metadata=metadata, rule_set=RuleSet(None, [rule])))
    newer = client.register_schema("contracts", record("Contract", metadata=properties(major="2")))
    same((full, newer), (plain + 1, plain + 2))
    stored = registry().get_schema(full)
    same((stored.metadata, stored.rule_set.domain_rules), (metadata, [rule]))
    same([client.get_latest_with_metadata("contracts", {"major": it}).schema_id for it in "12"], [full, newer])
    refused(40403, client.get_latest_with_metadata, "contracts", {"major": "3"})


def configuration():
    client = registry()
    config = ServerConfig(compatibility=ConfigCompatibilityLevel.FULL, compatibility_group="major",
                          default_metadata=properties(owner="shop", major="1"), override_metadata=properties(region="eu"))
    same(client.set_config("groups", config)["compatibilityGroup"], "major")
    stored = client.get_config("groups")
    same((stored.compatibility_level, stored.compatibility_group), (ConfigCompatibilityLevel.FULL, "major"))
    same(stored.default_metadata.properties, config.default_metadata.properties)

    def price(kind, **values):
        return closed_object("Price", {"amount": {"type": kind}}, metadata=properties(**values))

    first = client.register_schema("groups", price("integer", region="us"))
    same(registry().get_schema(first).metadata.properties.properties, {"owner": "shop", "major": "1", "region": "eu"})
    refused(409, client.register_schema, "groups", price("string", major="1"))
    same(client.register_schema_full_response("groups", price("string", major="2")).version, 2)


run(empty, registration, lists, compatibility, normalization, descriptors, references, deletion, modes, contexts,
    metadata_and_rules, configuration)
