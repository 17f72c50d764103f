"""Uses the JSON interface of the console. The argument names the scenario."""

import base64
import http.client
import json
import os
import ssl
import sys
import time
import urllib.parse
import urllib.request
import uuid

from confluent_kafka import Consumer, Producer, TopicPartition, admin

CERTIFICATES = os.environ["CERTIFICATES"]
KAFKA = {"bootstrap.servers": os.environ["BOOTSTRAP"]}
HOUR = 3_600_000
# The headers of a visitor who lacks the key of local users.
REMOTE = {"X-Ringlog-Console": "1"}


class Visitor:
    """A browser with one connection."""

    def __init__(self, headers=None, encrypted=False, certificate=None):
        self.headers = {"X-Ringlog-Console": "1", **(headers or {})}
        self.connection = http.client.HTTPConnection(os.environ["ADMIN"])
        if encrypted:
            context = ssl.create_default_context(cafile=f"{CERTIFICATES}/authority.pem")
            context.verify_flags &= ~ssl.VERIFY_X509_STRICT
            if certificate:
                context.load_cert_chain(f"{CERTIFICATES}/{certificate}")
            self.connection = http.client.HTTPSConnection(os.environ["ADMIN"], context=context)
        elif not headers:
            self.prove_local()

    def prove_local(self):
        with urllib.request.urlopen(self.get("session")["key_url"]) as answer:
            self.headers["X-Ringlog-Console"] = answer.read().decode()

    def send(self, method, path, body=None):
        headers = {name: value for name, value in self.headers.items() if value}
        try:
            self.connection.request(method, path, body, headers)
            answer = self.connection.getresponse()
        except (ConnectionError, ssl.SSLEOFError):
            # The server closes idle connections.
            self.connection.close()
            self.connection.request(method, path, body, headers)
            answer = self.connection.getresponse()
        return answer, answer.read()

    def call(self, method, path, body, status):
        answer, text = self.send(method, f"/api/{path}", body)
        assert answer.status == status, (path, body, answer.status, text)
        return json.loads(text) if status == 200 else json.loads(text)["error"]

    def get(self, path, status=200, **query):
        return self.call("GET", f"{path}?{urllib.parse.urlencode(query)}", None, status)

    def post(self, path, status=200, **body):
        return self.call("POST", path, json.dumps(body), status)


def wait_for(ready):
    while not (result := ready()):
        time.sleep(0.05)
    return result


def produce(topic, records, **settings):
    producer = Producer({**KAFKA, **settings})
    for record in records:
        producer.produce(topic, **record)
    assert producer.flush(60) == 0


def pages(me, cursor, first, **query):
    """The values of all pages in one direction, each page oldest first."""
    answer, found = me.get("records", **first, **query), []
    while True:
        found.append([record["value"]["text"] for record in answer["records"]])
        if answer["older"] is None if cursor == "before" else answer["at_end"]:
            return sum(reversed(found) if cursor == "before" else found, [])
        answer = me.get("records", **{cursor: answer["older" if cursor == "before" else "newer"]}, **query)


def topics(me):
    me.post("topic/create", name="orders", partitions=2, settings={"retention.ms": "3d"})
    me.post("topic/create", name="Other", partitions=5)
    assert "TOPIC_ALREADY_EXISTS" in me.post("topic/create", 409, name="orders")
    me.post("topic/grow", name="orders", partitions=3)
    me.post("topic/grow", 400, name="orders", partitions=1)
    began = int(time.time() * 1000) - HOUR
    orders = [dict(key=f"k{n}", value=f"v{n}", partition=n % 3, timestamp=began + n) for n in range(300)]
    produce("orders", orders, **{"batch.num.messages": 17, "compression.type": "zstd"})
    for query, expected in [
        ({}, ["Other", "orders"]),
        ({"sort": "partitions"}, ["orders", "Other"]),
        ({"sort": "-records", "limit": 1}, ["orders"]),
        ({"sort": "-size", "offset": 1}, ["Other"]),
        ({"q": "oT"}, ["Other"]),
        ({"q": "nothing"}, []),
    ]:
        assert [topic["name"] for topic in me.get("topics", **query)["topics"]] == expected, query
    topic = me.get("topic", name="orders", offset=2)
    assert (topic["records"], topic["total"], topic["retention_ms"]) == (300, 3, 72 * HOUR), topic
    assert [(row["partition"], row["end"], row["size"] > 0) for row in topic["rows"]] == [(2, 100, True)]
    me.post("topic/delete", name="Other")
    assert me.get("topic", 404, name="Other") == "The topic Other does not exist."
    return began


def records(me, began):
    everything = [f"v{n}" for n in range(300)]
    for cursor, first in [("before", {}), ("after", {"from": "earliest"})]:
        for query, expected in [
            ({}, everything),
            ({"text": "v1"}, [value for value in everything if "v1" in value]),
            ({"key": "9", "partition": 1}, [value for value in everything[1::3] if "9" in value]),
        ]:
            found = pages(me, cursor, first, topic="orders", limit=23, **query)
            assert sorted(found) == sorted(expected), (cursor, query, found)
    assert pages(me, "before", {}, topic="orders", partition=0, limit=7) == everything[::3]
    assert sorted(pages(me, "after", {"time": began + 297}, topic="orders")) == everything[297:]
    live = me.get("records", topic="orders", **{"from": "latest"})
    assert (live["records"], live["at_end"]) == ([], True)
    for n in range(3):
        headers = [{"name": "h", "value": None}]
        written = me.post("produce", topic="orders", partition=2, value=f'{{"n": {n}}}', headers=headers)
        assert written == {"partition": 2, "offset": 100 + n}
    live = me.get("records", topic="orders", tail=live["newer"], limit=1)
    (record,) = live["records"]
    assert (record["offset"], record["key"], record["value"]["format"], live["skipped"]) == (102, None, "json", 2), live
    assert record["headers"] == headers
    assert me.get("records", topic="orders", tail=live["newer"])["records"] == []
    me.post("produce", 400, topic="orders", key="no value")
    me.post("produce", 400, topic="orders", partition=-1, value="v")
    for wrong in [{"from": "9223372036854775807-03-01"}, {"after": "x"}, {"limit": -1}, {"after": "", "time": 1}]:
        me.get("records", 400, topic="orders", **wrong)
    assert me.get("records", topic="orders", after="0:9223372036854775807,1:-5,9:1", limit=1)["records"]


def large_records(me):
    """They are small on the disk, and more than one search may decompress."""
    me.post("topic/create", name="large", partitions=1)
    large = [dict(key=f"<{n}>", value=b"x" * 900_000) for n in range(50)]
    produce("large", large, **{"compression.type": "zstd"})
    answer = me.get("records", topic="large", key="<0>")
    assert (answer["records"], answer["stopped"]) == ([], True)
    assert len(pages(me, "before", {"before": answer["older"]}, topic="large", key="<0>")) == 1
    value = me.get("records", topic="large", limit=2)["records"][0]["value"]
    assert (value["cut"], value["size"], len(value["text"])) == (True, 900_000, 1 << 19)


def stored(subject, version, id, schema, **more):
    """A record of a registry's topic."""
    key = {"keytype": "SCHEMA", "subject": subject, "version": version, "magic": 1}
    return dict(key=json.dumps(key), value=json.dumps({"subject": subject, "version": version, "id": id, "schema": schema, **more}))


def schemas(me):
    me.post("topic/create", name="typed", partitions=1)
    produce("typed", [dict(key=b"\0\0\0\0\x07\x54", value=b"\0\0\0\0\x08\0\x0a\x02hi")])

    def shown():
        (record,) = me.get("records", topic="typed")["records"]
        return [(data["format"], data["text"]) for data in (record["key"], record["value"])]

    assert shown()[0] == ("hex", "000000000754")
    assert [me.get("schemas")[name] for name in ("total", "source", "is_on", "gaps")] == [0, None, False, []]
    me.post("topic/create", name="_schemas", partitions=1)
    produce("_schemas", [dict(key="no key of a registry"), stored("a", 1, 7, '"long"')])
    assert shown()[0] == ("avro", "42")
    produce("_schemas", [stored("b", 1, 8, 'syntax = "proto3"; message A { string b = 1; }', schemaType="PROTOBUF")])
    assert shown() == [("avro", "42"), ("protobuf", '{"b":"hi"}')]
    # The context with the topic's subject has ids of its own.
    produce("_schemas", [stored(":.test:typed-key", 1, 7, '{"type": "int", "logicalType": "date"}')])
    assert shown()[0] == ("avro", '"1970-02-12"')
    # Nothing remains of an earlier topic with that name, although the new one has the same offsets.
    assert "does not delete" in me.post("topic/delete", 400, name="_schemas")
    operator = admin.AdminClient(KAFKA)
    operator.delete_topics(["_schemas"])["_schemas"].result()
    me.post("topic/create", name="_schemas", partitions=1)
    produce("_schemas", [stored(f"s{n:03}", 1, 100 + n, '"int"') for n in range(600)])
    assert shown()[0][0] == "hex"
    page = me.get("schemas", limit=1000)
    assert (page["total"], len(page["rows"]), page["rows"][0]["compatibility"]) == (600, 500, None)
    assert [it["subject"] for it in me.get("schemas", q="S59", sort="-subject", offset=1, limit=2)["rows"]] == ["s598", "s597"]


def settings(me):
    def setting(name, **owner):
        (found,) = [it for it in me.get("settings", **owner)["settings"] if it["name"] == name]
        assert found["meaning"]
        return found["value"], found["source"], found["default"]

    assert setting("retention.ms", topic="orders") == (str(72 * HOUR), "topic", str(168 * HOUR))
    me.post("settings", topic="orders", settings={"retention.ms": None})
    assert setting("retention.ms", topic="orders") == (str(168 * HOUR), "default", str(168 * HOUR))
    me.post("settings", 400, topic="orders", settings={"segment.bytes": "1"})
    me.post("settings", 400, topik="orders", settings={"min.insync.replicas": "1"})
    me.post("settings", 400, settings={"no.such.setting": "1"})
    me.post("settings", 400, settings={"long." * 200_000: "1"})
    me.post("settings", settings={"message.max.bytes": "2MB"})
    assert setting("message.max.bytes", node=me.get("session")["node"]) == ("2000000", "cluster", "1048588")


def groups(me, began):
    for protocol in ("classic", "consumer"):
        name = f"a/{protocol} ?"
        consumer = Consumer({**KAFKA, "group.id": name, "group.protocol": protocol, "enable.auto.commit": False})
        consumer.subscribe(["orders"])
        while not consumer.assignment():
            consumer.poll(0.05)
        consumer.commit(offsets=[TopicPartition("orders", 0, 40), TopicPartition("orders", 1, 100)], asynchronous=False)
        group = me.get("group", name=name, sort="-lag")
        assert (group["kind"], group["lag"], group["total"]) == (protocol, 60, 3), group
        assert [(member["partitions"], member["lag"]) for member in group["members"]] == [(3, 60)]
        # Partition 2 has records but no commit, so its lag may be larger than 0.
        assert group["is_partial"] and [row["lag"] for row in group["rows"]] == [60, None, 0], group
        assert wait_for(lambda: me.get("group", name=name)["lag_ms"]) >= HOUR - 300
        listed = me.get("groups", q=protocol, sort="lag")["groups"]
        assert [(it["name"], it["members"], it["lag"]) for it in listed] == [(name, 1, 60)], listed
        assert me.get("topics", q="orders")["topics"][0]["groups"] == [{"name": name, "lag": 60, "is_partial": True}]
        plan = me.get("group/reset", name=name, time=began + 150)
        assert (plan["read_again"], plan["skipped"], bool(plan["why_not"])) == (50, 10, True), plan
        me.post("group/reset", 409, name=name, to="earliest")
        consumer.close()
        wait_for(lambda: not me.get("group/reset", name=name, to="earliest")["why_not"])
        assert me.get("group", name=name)["lag"] == 60
        me.post("group/reset", name=name, to="earliest")
        assert me.get("group", name=name)["lag"] == 303
        me.post("group/delete", name=name)
        me.get("group", 404, name=name)


def letters(me):
    me.post("topic/create", name="dlq.orders", partitions=1, settings={"errors.deadletterqueue.group.enable": "true"})
    origin = {"group": "workers", "topic": "orders", "partition": "0", "offset": "1"}
    produce("dlq.orders", [dict(headers={f"__dlq.errors.{name}": value for name, value in origin.items()})])
    assert [(it["name"], it["letters"]) for it in me.get("letters")["topics"]] == [("dlq.orders", 1)]
    (letter,) = me.get("letters/show", topic="dlq.orders")["letters"]
    assert (letter["group"], letter["offset"]) == ("workers", 1)
    for preview, redriven, count in [(True, 1, 303), (False, 1, 304), (False, 0, 304)]:
        assert me.post("letters/redrive", topic="dlq.orders", rate=10, preview=preview)["redriven"] == redriven
        assert me.get("topic", name="orders")["records"] == count
    me.post("letters/purge", 400, topic="orders")
    assert me.post("letters/purge", topic="dlq.orders")["deleted"] == 1
    assert me.get("letters/show", topic="dlq.orders")["letters"] == []
    # A batch of them takes more memory than one read may.
    headers = [(f"__dlq.errors.{name}", value) for name, value in origin.items()] + [("h", None)] * 2000
    produce("dlq.orders", [dict(headers=headers)] * 100, **{"linger.ms": 1000})
    shown = me.get("letters/show", topic="dlq.orders", limit=500)["letters"]
    assert [it["letter"] for it in shown] == [f"0:{n}" for n in range(1, 101)]
    produce("dlq.orders", [dict(headers=headers + [("__dlq.errors.message", "x" * 100_000)])])
    (letter,) = me.get("letters/show", topic="dlq.orders", limit=64, **{"from": "0:101"})["letters"]
    assert len(letter["cause"]) == 1 << 14


def daily_work():
    me = Visitor()
    began = topics(me)
    records(me, began)
    large_records(me)
    schemas(me)
    settings(me)
    groups(me, began)
    letters(me)
    event = "Created the topic dlq.orders with 1 partition."
    wait_for(lambda: event in [it["text"] for it in me.get("overview")["events"]])
    overview = me.get("overview")
    assert overview["counters"]["in_records"] > 300 and overview["offline_partitions"] == 0, overview
    assert [node["leaders"] for node in overview["nodes"]] == [overview["partitions"]]


def strangers():
    me = Visitor()
    me.post("topic/create", name="orders")
    for headers in [{"X-Ringlog-Console": None}, {"Sec-Fetch-Site": "same-site"}, {"Host": "evil.example"}]:
        Visitor({**me.headers, **headers}).post("topic/delete", 403, name="orders")
    for headers in [{"Sec-Fetch-Site": "cross-site"}, {"Host": "evil.example:9644"}]:
        Visitor(headers).get("topics", 403)
    far = Visitor(REMOTE)
    assert (far.get("session")["may_write"], far.get("topics")["total"]) == (False, 1)
    assert "ringlog.admin.listener.name" in far.post("topic/delete", 403, name="orders")
    far.get("records", 403, topic="orders")
    far.get("letters/show", 403, topic="orders")
    far.get("schemas", 403)
    far.get("schema", 403, subject="orders-value")
    for method, path, status in [("GET", "/", 200), ("GET", "/api/nothing", 404), ("GET", "/api/topic/delete", 405)]:
        answer, _ = me.send(method, path)
        assert answer.status == status and "default-src 'self'" in answer.headers["Content-Security-Policy"], path
    assert me.get("topics")["total"] == 1
    me.post("produce", 413, topic="orders", value="x" * (2 << 20))


def logged_in(both, **headers):
    return Visitor({"Authorization": "Basic " + base64.b64encode(both.encode()).decode(), **headers}, encrypted=True)


AS_ADMIN = {
    "sasl.mechanism": "PLAIN",
    "sasl.username": "admin",
    "sasl.password": "admin-secret",
    "security.protocol": "SASL_SSL",
    "ssl.ca.location": f"{CERTIFICATES}/authority.pem",
}


class Operator(admin.AdminClient):
    def __init__(self):
        super().__init__({**KAFKA, **AS_ADMIN})

    def allow(self, principal, operation, topic, host="*"):
        resource = (admin.ResourceType.TOPIC, topic, admin.ResourcePatternType.LITERAL)
        binding = admin.AclBinding(*resource, principal, host, admin.AclOperation[operation], admin.AclPermissionType.ALLOW)
        self.create_acls([binding])[binding].result()

    def set_password(self, password):
        info = admin.ScramCredentialInfo(admin.ScramMechanism.SCRAM_SHA_512, 4096)
        self.alter_user_scram_credentials([admin.UserScramCredentialUpsertion("bob", info, password)])["bob"].result()


def logins():
    operator = Operator()
    allow, set_password = operator.allow, operator.set_password
    Visitor(encrypted=True).get("topics", 401)
    logged_in("admin:wrong").get("topics", 401)
    root = logged_in("admin:admin-secret")
    for name in ("open", "secret", "tuned"):
        root.post("topic/create", name=name)
        root.post("produce", topic=name, value=name)
    assert "admin-secret" not in json.dumps(root.get("settings", node=root.get("session")["node"]))
    set_password(b"builder")
    allow("User:bob", "READ", "open")
    allow("User:bob", "DESCRIBE", "tuned")
    allow("User:bob", "DESCRIBE_CONFIGS", "tuned")
    allow("Group:ops", "WRITE", "secret")
    bob = logged_in("bob:builder", Host="broker.example")
    listed = [(it["name"], it["records"], it["size"], it["cleanup"]) for it in bob.get("topics")["topics"]]
    assert listed == [("open", 1, None, None), ("tuned", 1, None, "delete")], listed
    assert bob.get("records", topic="open")["records"][0]["value"]["text"] == "open"
    for path, query in [("records", {"topic": "secret"}), ("records", {"topic": "tuned"}), ("settings", {"topic": "open"}), ("overview", {})]:
        bob.get(path, 403, **query)
    assert "TOPIC_AUTHORIZATION_FAILED" in bob.post("topic/delete", 403, name="open")
    bob.post("produce", 403, topic="open", value="v")
    ann = Visitor({"Authorization": "Bearer " + os.environ["TOKEN"]}, encrypted=True)
    assert ann.post("produce", topic="secret", value="v")["offset"] == 1
    ann.get("records", 403, topic="secret")

    def audited():
        with open(os.environ["AUDIT"]) as file:
            events = [json.loads(line) for line in file if line.endswith("\n")]
        return {(it["event"], it.get("principal")) for it in events if it.get("client_id") == "ringlog-console"}

    wait_for(lambda: {("change", "User:admin"), ("denial", "User:bob")} <= audited())
    # The brokers would see 127.0.0.1.
    allow("User:bob", "READ", "secret", host="127.0.0.1")
    assert "restricted to specific hosts" in bob.get("records", 403, topic="secret")
    # The connection has logged in with the old password.
    set_password(b"other")
    bob.get("session", 401)


MARKUP = '<img src=x onerror="alert(1)">/?#%'
MONEY = {"type": "record", "name": "Money", "fields": [{"name": "cents", "type": "long"}]}
USES_MONEY = [{"name": "Money", "subject": "money", "version": 1}]


def order(*fields):
    return {"type": "record", "name": "Order", "fields": [{"name": "total", "type": "Money"}, *fields]}


# Each gets the next id.
VERSIONS = [
    ("money", 1, MONEY, []),
    ("orders-value", 1, order(), USES_MONEY),
    ("orders-value", 2, order({"name": "note", "type": "string", "default": ""}), USES_MONEY),
    (MARKUP, 1, {"type": "array", "items": "Money"}, USES_MONEY),
]


def with_orders(root):
    """Checks what both sources have in common. Returns a visitor who may read the topic, and the operator."""
    listed = [(it["subject"], it["latest"]["id"], it["versions"]) for it in root.get("schemas")["rows"]]
    assert listed == [(MARKUP, 4, 1), ("money", 1, 1), ("orders-value", 3, 2)], listed
    latest = root.get("schema", subject="orders-value", diff="true")
    assert (latest["topic"], latest["references"], [it["version"] for it in latest["rows"]]) == ("orders", USES_MONEY, [2, 1])
    changes = [(it["kind"], "note" in it["text"]) for it in latest["diff"]["lines"] if it["kind"] != "same"]
    assert (latest["diff"]["from"], changes) == (1, [("added", True)]), latest
    assert root.get("schema", subject="orders-value", diff="true", version=1, **{"from": 2})["diff"]["removed"] == 1
    assert json.loads(root.get("schema", subject=MARKUP)["text"]) == VERSIONS[3][2]
    assert [it["subject"] for it in root.get("schema", subject="money")["referrers"]] == [MARKUP, "orders-value", "orders-value"]
    root.get("schema", 404, subject="money", version=2)
    root.post("topic/create", name="orders", partitions=1)
    header = ("__value_schema_id", b"\1" + uuid.UUID(latest["guid"]).bytes)
    records = [dict(value=b"\0\0\0\0\2\x54"), dict(value=b"\2\2a", headers=[header]), dict(value=b"\0\0\0\0\4\0")]
    produce("orders", [*records, dict(value=b"\0\0\0\0\2\x54 and more")], **AS_ADMIN)
    assert decoded(root) == [*ORDERS, (4, MARKUP, "[]"), None], decoded(root)
    operator = Operator()
    operator.set_password(b"builder")
    operator.allow("User:bob", "READ", "orders")
    return logged_in("bob:builder"), operator


ORDERS = [(2, "orders-value", '{"total":{"cents":42}}'), (3, "orders-value", '{"total":{"cents":1},"note":"a"}')]


def decoded(me):
    values = [it["value"] for it in me.get("records", topic="orders")["records"]]
    return [(it["schema"], it["subject"], it["text"]) if "schema" in it else None for it in values]


def own_schemas():
    root = logged_in("admin:admin-secret")

    def registry(method, kind, subject, rest="", **body):
        address = f"http://{os.environ['REGISTRY']}/{kind}/{urllib.parse.quote(subject, safe='')}{rest}"
        headers = {**root.headers, "Content-Type": "application/json"}
        urllib.request.urlopen(urllib.request.Request(address, json.dumps(body).encode(), headers, method=method)).read()

    for subject, _, schema, references in VERSIONS:
        registry("POST", "subjects", subject, "/versions", schema=json.dumps(schema), references=references)
    bob, operator = with_orders(root)
    registry("PUT", "config", "orders-value", compatibility="FULL", validation="ID")
    listed = bob.get("schemas")
    assert (listed["source"], listed["total"]) == ("registry", 1)
    assert [(it["subject"], it["compatibility"], it["validation"]) for it in listed["rows"]] == [("orders-value", "FULL", "ID")]
    assert decoded(bob) == [*ORDERS, None, None]
    assert bob.get("schema", 404, subject="money") == bob.get("schema", 404, subject="honey").replace("honey", "money")
    operator.allow("User:bob", "DESCRIBE", "/subjects/money")
    assert {it["subject"] for it in bob.get("schema", subject="money")["referrers"]} == {"orders-value"}
    registry("DELETE", "subjects", MARKUP)
    (row,) = root.get("schemas", q="<IMG")["rows"]
    assert (row["latest"]["deleted"], row["versions"], row["compatibility"]) == (True, 0, "BACKWARD")
    assert decoded(root)[2] == (4, MARKUP, "[]")


def foreign_schemas():
    root = logged_in("admin:admin-secret")
    root.post("topic/create", name="_schemas", partitions=1)
    records = [stored(it[0], it[1], id, json.dumps(it[2]), references=it[3]) for id, it in enumerate(VERSIONS, 1)]
    produce("_schemas", records, **AS_ADMIN)
    bob, operator = with_orders(root)
    # The console has all records of the topic by now, from the requests of another visitor.
    for operation in ("DESCRIBE", "READ"):
        listed = bob.get("schemas")
        assert listed["total"] == 0 and "TOPIC_AUTHORIZATION_FAILED" in listed["gaps"][0], listed
        assert decoded(bob) == [None] * 4
        bob.get("schema", 404, subject="orders-value")
        operator.allow("User:bob", operation, "_schemas")
    assert (bob.get("schemas")["source"], decoded(bob)) == ("topic", decoded(root))


def refuses_cluster(me, reason):
    assert reason in me.get("session")["why_no_cluster"]
    assert reason in me.get("topics", 403) and reason in me.post("topic/create", 403, name="a")
    assert me.get("overview")["topics"] == 0


def without_cluster():
    refuses_cluster(Visitor(encrypted=True, certificate="client.pem"), "client certificate")


def without_login():
    for path in ("session", "overview", "topics"):
        Visitor(REMOTE).get(path, 401)


if __name__ == "__main__":
    globals()[sys.argv[1]]()
    print(json.dumps({"scenario": sys.argv[1]}))
