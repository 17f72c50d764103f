"""Plans and applies changes through the JSON interface of the console. The argument names the scenario."""

import json
import os
import sys

from confluent_kafka import Consumer, TopicPartition
from console_api import AS_ADMIN, KAFKA, REMOTE, Operator, Visitor, logged_in, produce, stored, wait_for

PASSWORD = "a-password-that-appears-nowhere"
USER = {"type": "record", "name": "User", "fields": [{"name": "name", "type": "string"}, {"name": "age", "type": "int"}]}
WITH_MAIL = {**USER, "fields": [*USER["fields"], {"name": "mail", "type": "string", "default": ""}]}
READS_ORDERS = {
    "principal": "User:ann",
    "permission": "Allow",
    "operation": "Read",
    "resource": "Topic",
    "name": "orders",
    "pattern": "Literal",
    "host": "*",
}


def plan(me, path, status=200, **change):
    return me.post(path, status, change=change)


def apply(me, path, **change):
    shown = plan(me, path, **change)
    assert PASSWORD not in json.dumps(shown)
    assert me.post(path, change=change, confirm=shown["confirm"]) == {}
    return shown


def warns(shown, text):
    return any(text in warning for warning in shown["warnings"])


def audit_events():
    with open(os.environ["AUDIT"]) as file:
        return [json.loads(line) for line in file if line.endswith("\n")]


def register(me, subject, schema, type="AVRO"):
    return apply(
        me, "schema/register", subject=subject, type=type, schema=schema if isinstance(schema, str) else json.dumps(schema)
    )


def users(root):
    shown = plan(root, "user/create", name="ann", can_read=["orders"], groups=["shop*"])
    assert [(it["resource"], it["name"], it["pattern"]) for it in shown["rows"]] == [
        ("Topic", "orders", "Literal"),
        ("Group", "shop", "Prefixed"),
    ]
    assert root.get("users", q="ann")["total"] == 0
    change = {"name": "ann", "can_read": ["orders"], "groups": ["shop*"]}
    assert "empty" in root.post("user/create", 400, change=change, confirm=shown["confirm"])
    assert "4711" not in root.post("user/create", 400, change={**change, "password": 4711}, confirm=shown["confirm"])
    # The confirmation of one plan does not apply another one.
    root.post("user/create", 409, change={**change, "can_write": ["*"], "password": PASSWORD}, confirm=shown["confirm"])
    apply(root, "user/create", **change, password=PASSWORD)
    assert logged_in(f"ann:{PASSWORD}").get("records", topic="orders")["records"]
    plan(root, "user/create", 409, name="ann")
    plan(root, "user/create", 400, name="*")
    apply(root, "user/password", name="ann", password=PASSWORD + "2")
    logged_in(f"ann:{PASSWORD}").get("session", 401)

    # An administrator who deletes its own user needs its ACL until the last request.
    apply(root, "acl/add", principal="ann", permission="Allow", operations=["Alter"], resource="cluster")
    apply(root, "acl/add", principal="ann", permission="Deny", operations=["Write"], resource="topic", name="*")
    shown = apply(logged_in(f"ann:{PASSWORD}2"), "user/delete", name="ann")
    assert shown["total"] == 3 and warns(shown, "your own user") and warns(shown, "cannot undo"), shown
    assert root.get("users", q="ann")["rows"] == [{"user": "ann", "logins": None, "rules": 1}]
    assert plan(root, "user/delete", name="ann")["confirm"] is None


def acls(root):
    change = {"principal": "ann", "permission": "Allow", "operations": ["Read"], "resource": "topic", "name": "orders"}
    assert apply(root, "acl/add", **change)["rows"] == [READS_ORDERS]
    assert plan(root, "acl/add", **change)["confirm"] is None
    shown = plan(root, "acl/add", **{**change, "operations": ["Read", "Write"]})
    assert [it["operation"] for it in shown["rows"]] == ["Write"] and warns(shown, "Deny ACL takes precedence"), shown
    for wrong in [{"operations": []}, {"operations": ["Fly"]}, {"name": "a*b"}, {"resource": "queue"}, {"principal": ""}]:
        plan(root, "acl/add", 400, **{**change, **wrong})
    assert plan(root, "acl/remove", **{**READS_ORDERS, "pattern": "Prefixed"})["confirm"] is None
    apply(root, "acl/remove", **READS_ORDERS)
    assert READS_ORDERS not in root.get("acls")["rows"]


def quotas(root):
    shown = apply(root, "quota", user="shop", quota="produce", limit="10MB")
    assert [(it["before"], it["after"]) for it in shown["rows"]] == [(None, 10_000_000)] and not shown["warnings"]
    stale = plan(root, "quota", user="shop", quota="produce", limit="10")
    assert warns(stale, "only 10 bytes")
    apply(root, "quota", user="shop", quota="produce", limit="20MB")
    root.post("quota", 409, change={"user": "shop", "quota": "produce", "limit": "10"}, confirm=stale["confirm"])
    assert warns(apply(root, "quota", client="<default>", quota="consume", limit="1GB"), "every matching client")
    apply(root, "quota", user="shop", quota="produce", limit="")
    assert root.get("quotas")["rows"] == [{"user": None, "client": "<default>", "ip": None, "quota": "consume", "limit": 10**9}]
    for wrong in [
        {"quota": "produce", "limit": "1MB"},
        {"user": "a", "quota": "produce", "limit": "fast"},
        {"ip": "10.0.0.1", "quota": "produce", "limit": "1MB"},
    ]:
        plan(root, "quota", 400, **wrong)


def schemas(root):
    register(root, "users-value", USER)
    shown = plan(root, "schema/register", subject="users-value", type="AVRO", schema=json.dumps(WITH_MAIL))
    assert "version 2" in shown["summary"] and [
        it for it in shown["diff"]["lines"] if it["kind"] == "added" and "mail" in it["text"]
    ]
    assert root.get("schema", subject="users-value")["total"] == 1
    register(root, "users-value", WITH_MAIL)
    assert plan(root, "schema/register", subject="users-value", type="AVRO", schema=json.dumps(USER))["confirm"] is None
    assert "incompatible" in plan(root, "schema/register", 409, subject="users-value", type="AVRO", schema='"int"')
    plan(root, "schema/register", 422, subject="users-value", type="AVRO", schema="{")
    # These would be the settings of a whole context.
    for subject in ("", ":.test:"):
        plan(root, "schema/settings", 400, subject=subject, compatibility="NONE")
    shown = apply(root, "schema/settings", subject="users-value", compatibility="NONE")
    assert shown["rows"] == [{"setting": "compatibility", "before": "BACKWARD", "after": "NONE"}] and warns(
        shown, "any new version"
    )
    assert warns(register(root, "users-value", '"int"'), "nothing was checked")
    assert apply(root, "schema/delete", subject="users-value", version=3)["rows"] == [{"version": 3, "id": 3}]
    odd = "a/b?permanent=true#%"
    register(root, odd, '"long"')
    plan(root, "schema/delete", 404, subject=odd, permanent=True)
    apply(root, "schema/delete", subject=odd)
    assert warns(apply(root, "schema/delete", subject=odd, permanent=True), "cannot be undone")
    assert [(it["subject"], it["versions"]) for it in root.get("schemas")["rows"]] == [("users-value", 2)]


def emptying(root):
    produce("orders", [{"value": "old", "partition": n % 2} for n in range(5)], **AS_ADMIN)
    consumer = Consumer({**KAFKA, **AS_ADMIN, "group.id": "audit"})
    consumer.commit(offsets=[TopicPartition("orders", 0, 0)], asynchronous=False)
    consumer.close()
    shown = plan(root, "topic/empty", name="orders")
    assert sum(it["deleted_records"] for it in shown["rows"]) == 6 and warns(shown, "audit"), shown
    reset = root.get("group/reset", name="audit", to="latest")
    root.post("produce", topic="orders", value="after the plan")
    # An offset reset does not skip the record that has arrived after its preview.
    assert "Check the new offsets" in root.post("group/reset", 409, name="audit", to="earliest", confirm=reset["confirm"])
    assert root.post("group/reset", name="audit", to="latest", confirm=reset["confirm"])["rows"] == reset["rows"]
    assert root.get("group", name="audit")["lag"] == 1
    # A plan from another leader epoch may have offsets that an election has given to new records.
    steps = json.loads(shown["confirm"])
    steps["leader_epochs"]["1"] -= 1
    root.post("topic/empty", 409, change={"name": "orders"}, confirm=json.dumps(steps))
    root.post("topic/empty", change={"name": "orders"}, confirm=shown["confirm"])
    assert [it["value"]["text"] for it in root.get("records", topic="orders")["records"]] == ["after the plan"]
    # A new topic with the same name has other records.
    shown = plan(root, "topic/empty", name="orders")
    old_id = root.get("topic", name="orders")["id"]
    root.post("topic/delete", name="orders", id=old_id)
    root.post("topic/create", name="orders", partitions=2)
    root.post("topic/delete", 409, name="orders", id=old_id)
    root.post("topic/empty", 409, change={"name": "orders"}, confirm=shown["confirm"])
    assert plan(root, "topic/empty", name="orders")["confirm"] is None
    root.post("topic/create", name="compacted", settings={"cleanup.policy": "compact"})
    assert "cleanup.policy" in plan(root, "topic/empty", 400, name="compacted")
    for name in ("_schemas", "__consumer_offsets", "__remote_log_metadata", "audit-log"):
        assert "does not empty" in plan(root, "topic/empty", 400, name=name)


def drain(root):
    """The only broker cannot be drained, so no confirmation may cordon it."""
    change = {"goal": {"drain": root.get("session")["node"]}}
    plan(root, "cluster/reassign", 400, **change)
    for confirm in ("[]", '{"purpose": "", "moves": []}'):
        root.post("cluster/reassign", 409, change=change, confirm=confirm)


def long_names(root):
    """The Kafka protocol cannot carry them. Some plans do not send the name, so only their confirmation fails."""
    name = "x" * 40_000
    assert "at most 32767" in plan(root, "quota", 400, user=name, quota="produce", limit="1MB")
    assert "at most 32767" in plan(root, "topic/empty", 400, name=name)
    assert "at most 32767" in root.post("topic/create", 400, name=name)
    change = {"name": name, "password": PASSWORD}
    confirm = plan(root, "user/create", **change)["confirm"]
    assert "at most 32767" in root.post("user/create", 400, change=change, confirm=confirm)
    assert root.get("topic", name="orders")["name"] == "orders"


def every_change(node):
    return [
        ("user/create", {"name": "eve", "password": PASSWORD}),
        ("user/password", {"name": "bob", "password": PASSWORD}),
        ("user/delete", {"name": "bob"}),
        ("acl/add", {"principal": "bob", "permission": "Allow", "operations": ["All"], "resource": "cluster"}),
        ("acl/remove", {**READS_ORDERS, "principal": "User:bob"}),
        ("quota", {"user": "bob", "quota": "produce", "limit": "1MB"}),
        ("schema/register", {"subject": "users-value", "type": "AVRO", "schema": '"string"'}),
        ("schema/settings", {"subject": "users-value", "compatibility": "FULL"}),
        ("schema/delete", {"subject": "users-value"}),
        ("cluster/reassign", {"goal": {"move": {"topic": "orders", "to": [node]}}}),
        ("cluster/cancel", {}),
        ("cluster/unthrottle", {}),
        ("cluster/elect", {"unclean": True}),
        ("topic/empty", {"name": "orders"}),
    ]


def refusals(root):
    """Bob may see everything, and change nothing. He has the confirmations of the administrator's plans."""
    operator = Operator()
    operator.set_password(b"builder")
    for topic in ("orders", "users"):
        operator.allow("User:bob", "READ", topic)
    apply(root, "acl/add", principal="bob", permission="Allow", operations=["Describe", "DescribeConfigs"], resource="cluster")
    root.post("produce", topic="orders", value="kept")
    changes = [
        (path, change, plan(root, path, **change)["confirm"] or "[]")
        for path, change in every_change(root.get("session")["node"])
    ]

    def state():
        return [root.get(path)["rows"] for path in ("users", "acls", "quotas", "schemas")], root.get("topic", name="orders")[
            "records"
        ]

    def refuse_all(me):
        for path, change, confirm in changes:
            me.post(path, 403, change=change)
            me.post(path, 403, change=change, confirm=confirm)

    before = state()
    refuse_all(logged_in("bob:builder"))
    for headers in [{"X-Ringlog-Console": None}, {"Sec-Fetch-Site": "cross-site"}]:
        refuse_all(logged_in("admin:admin-secret", **headers))
    wait_for(
        lambda: {"AlterUserScramCredentials", "ElectLeaders", "DeleteRecords", "RegisterSchema"} <= audited("denial", "User:bob")
    )
    # With ACLs that name a host, the console leaves the decision to the brokers alone.
    operator.allow("User:bob", "DESCRIBE", "other", host="127.0.0.1")
    bob = logged_in("bob:builder")
    bob.prove_local()
    for path, change, _ in changes:
        if not path.startswith(("schema", "cluster", "quota")):
            bob.post(path, 403, change=change, confirm=plan(bob, path, **change)["confirm"])
    apply(
        root,
        "acl/remove",
        **{**READS_ORDERS, "principal": "User:bob", "operation": "Describe", "name": "other", "host": "127.0.0.1"},
    )
    assert state() == before

    root.post("topic/create", name="users")
    operator.allow("User:bob", "WRITE", "orders")
    register(root, "secret", '"string"')
    assert "may not see" in bob.post("produce", 404, topic="orders", value='"a"', value_schema={"subject": "secret"})
    bob.post("produce", 403, topic="users", value='{"name": "a", "age": 1}', value_schema={"subject": "users-value"})
    # A search must not reveal what the schema would.
    root.post("produce", topic="orders", value='"abc"', value_schema={"subject": "secret"})
    found = [me.get("records", topic="orders", text='"abc"') for me in (root, bob)]
    assert [(len(it["records"]), it["undecoded"]) for it in found] == [(1, 0), (0, 1)], found


def audited(event, principal):
    return {it.get("request") for it in audit_events() if (it["event"], it.get("principal")) == (event, principal)}


def changes():
    root = logged_in("admin:admin-secret")
    root.post("topic/create", name="orders", partitions=2)
    root.post("produce", topic="orders", value="first")
    for part in (users, acls, quotas, schemas, emptying, drain, long_names):
        part(root)
    requests = {"AlterUserScramCredentials", "CreateAcls", "DeleteAcls", "AlterClientQuotas", "DeleteRecords"}
    requests |= {"RegisterSchema", "AlterSchemaConfig", "DeleteSubject"}
    wait_for(lambda: requests <= audited("change", "User:admin"))
    assert {"AlterUserScramCredentials", "DeleteAcls"} <= audited("change", "User:ann")
    refusals(root)
    assert PASSWORD not in json.dumps(audit_events())


def found(me, **query):
    answer = me.get("records", topic="users", **query)
    return [it["offset"] for it in answer["records"]]


def decoded_records():
    me = Visitor()
    me.post("topic/create", name="users", partitions=1)
    register(me, "users-key", '"long"')
    register(me, "users-value", USER)
    register(me, "users-value", WITH_MAIL)
    register(me, "proto", 'syntax = "proto3"; message A { string a = 1; } message B { int32 age = 1; }', "PROTOBUF")
    register(me, "json", {"type": "object", "required": ["age"]}, "JSON")

    def write(value, status=200, **schema):
        return me.post("produce", status, topic="users", value=value, value_schema=schema or None)

    ann = '{"name": "Ann", "age": 4711}'
    me.post(
        "produce",
        topic="users",
        key="90210",
        key_schema={"subject": "users-key"},
        value=ann,
        value_schema={"subject": "users-value", "version": 1},
    )
    write('{"name": "Bob", "age": 47}', subject="users-value")
    write('{"age": 4711}', subject="proto", message="B")
    write('{"age": 47}', subject="json")
    write('{"age": 4711}')
    write(None, subject="users-value")
    guid = bytes.fromhex(me.get("schema", subject="users-value", version=1)["guid"].replace("-", ""))
    produce(
        "users", [{"value": b"\x04Cy\xce\x49", "headers": [("__value_schema_id", b"\1" + guid)]}, {"value": b"\0\0\0\0\x63\x02"}]
    )
    raw = me.get("records", topic="users", format="hex")["records"]
    assert (raw[0]["key"]["text"], raw[0]["value"]["text"], raw[5]["value"]) == (
        "0000000001c4810b",
        "000000000206416e6ece49",
        None,
    ), raw
    assert me.get("records", topic="users")["records"][1]["value"]["text"] == '{"name":"Bob","age":47,"mail":""}'

    for query, expected in [
        # Avro stores neither the digits of a number nor the name of a field.
        ({"text": "4711"}, [0, 2, 4, 6]),
        ({"text": '"name":"Bob"'}, [1]),
        ({"text": "90210"}, [0]),
        ({"key": "90210"}, [0]),
        ({"key": "4711"}, []),
        ({"text": "\x06Ann"}, [0]),
        ({"field": "age=47"}, [1, 3]),
        ({"field": "age!=47", "text": "Cy"}, [6]),
        ({"field": "mail"}, [1]),
        ({"field": "age=4711", "limit": 2}, [4, 6]),
        (dict(field="age=4711", limit=2, **{"from": "earliest"}), [0, 2]),
    ]:
        assert found(me, **query) == expected, (query, found(me, **query))
    assert [me.get("records", topic="users", **query)["undecoded"] for query in ({}, {"field": "age"})] == [0, 1]

    assert "age" in write('{"name": "Di"}', 400, subject="users-value")
    write("not JSON", 400, subject="users-value")
    write("{}", 400, subject="json")
    write(ann, 400, subject="users-value", message="B")
    write(ann, 404, subject="users-value", version=9)
    header = {"name": "__value_schema_id", "value": "x"}
    me.post("produce", 400, topic="users", value=ann, value_schema={"subject": "users-value"}, headers=[header])
    assert len(found(me)) == 8

    # A confirmation covers the references, including the version that -1 stands for.
    def outer(version):
        schema = {"type": "record", "name": "Outer", "fields": [{"name": "user", "type": "User"}]}
        references = [{"name": "User", "subject": "inner", "version": version}]
        return {"subject": "outer", "type": "AVRO", "schema": json.dumps(schema), "references": references}

    register(me, "inner", USER)
    first, latest = (plan(me, "schema/register", **outer(it))["confirm"] for it in (1, -1))
    register(me, "inner", WITH_MAIL)
    me.post("schema/register", 409, change=outer(2), confirm=first)
    me.post("schema/register", 409, change=outer(-1), confirm=latest)
    me.post("schema/register", change=outer(1), confirm=first)

    # Each context has its own ids, so the key and the value both name the id 1.
    me.post("topic/create", name="split", partitions=1)
    register(me, ":.a:split-key", '"long"')
    register(me, ":.b:split-value", '"string"')
    choices = {"key_schema": {"subject": ":.a:split-key"}, "value_schema": {"subject": ":.b:split-value"}}
    me.post("produce", topic="split", key="4711", value='"x"', **choices)
    [record] = me.get("records", topic="split", key="4711", text='"x"')["records"]
    assert [(record[it]["schema"], record[it]["text"]) for it in ("key", "value")] == [(1, "4711"), (1, '"x"')], record

    read_only = Visitor(REMOTE)
    for path, change in every_change(1):
        assert "ringlog.admin.listener.name" in read_only.post(path, 403, change=change, confirm="[]")


def foreign_registry():
    """The console uses the schemas in another registry's topic, but never writes there."""
    me = Visitor()
    for name in ("_schemas", "users"):
        me.post("topic/create", name=name, partitions=1)
    produce("_schemas", [stored("users-value", 1, 7, json.dumps(USER))])
    me.post("produce", topic="users", value='{"name": "Ann", "age": 4711}', value_schema={"subject": "users-value"})
    assert found(me, field="age=4711") == [0]
    assert "ringlog schema" in plan(me, "schema/delete", 400, subject="users-value")
    assert "authorizer.class.name" in plan(me, "user/create", 400, name="ann", can_read=["users"])


globals()[sys.argv[1]]()
print(json.dumps({"scenario": sys.argv[1]}))
