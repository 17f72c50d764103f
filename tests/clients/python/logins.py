"""Logs in with librdkafka and kafka-python: with PLAIN as a user from the broker's settings, and with SCRAM as users that
this program creates. Wrong passwords and unknown users must be refused."""

import json
import os
import sys

import kafka
from confluent_kafka import Consumer, KafkaException, Producer
from confluent_kafka.admin import (
    AdminClient,
    ScramCredentialInfo,
    ScramMechanism,
    UserScramCredentialDeletion,
    UserScramCredentialUpsertion,
)

BOOTSTRAP = os.environ["BOOTSTRAP"]
PROTOCOL = os.environ.get("PROTOCOL", "SASL_PLAINTEXT")
AUTHORITY = os.environ.get("AUTHORITY")


def librdkafka(mechanism, user, password):
    settings = {
        "bootstrap.servers": BOOTSTRAP,
        "security.protocol": PROTOCOL,
        "sasl.mechanism": mechanism,
        "sasl.username": user,
        "sasl.password": password,
    }
    if AUTHORITY:
        settings["ssl.ca.location"] = AUTHORITY
    return settings


def alter(admin, change):
    for future in admin.alter_user_scram_credentials([change]).values():
        future.result()


def produces_and_consumes(mechanism, user, password):
    """True if the user may log in. Fails if anything else goes wrong."""
    refusals = []
    settings = librdkafka(mechanism, user, password)
    producer = Producer({**settings, "error_cb": lambda error: refusals.append(error.name())})
    topic = f"of-{mechanism}".lower()
    producer.produce(topic, b"x")
    while len(producer) and "_AUTHENTICATION" not in refusals:
        producer.poll(0.1)
    if "_AUTHENTICATION" in refusals:
        producer.purge()
        return False
    consumer = Consumer({**settings, "group.id": f"{mechanism}-{user}", "auto.offset.reset": "earliest"})
    consumer.subscribe([topic])
    message = consumer.poll(30)
    assert message is not None and message.error() is None, message
    consumer.close()
    return True


def kafka_python_logs_in(mechanism: str, user: str, password: str, patience_ms: int) -> bool:
    """kafka-python repeats a refused login until its patience ends."""
    try:
        client = kafka.KafkaProducer(
            bootstrap_servers=BOOTSTRAP,
            security_protocol=PROTOCOL,
            ssl_cafile=AUTHORITY,
            sasl_mechanism=mechanism,
            sasl_plain_username=user,
            sasl_plain_password=password,
            bootstrap_timeout_ms=patience_ms,
        )
    except kafka.errors.KafkaError:
        return False
    client.send("of-kafka-python", b"x").get(60)
    client.close()
    return True


def main():
    admin = AdminClient(librdkafka("PLAIN", "admin", "admin-secret"))
    for mechanism in (ScramMechanism.SCRAM_SHA_256, ScramMechanism.SCRAM_SHA_512):
        info = ScramCredentialInfo(mechanism, 4096)
        alter(admin, UserScramCredentialUpsertion("bob", info, f"builder-{mechanism.name}".encode()))
    described = admin.describe_user_scram_credentials(["bob"])["bob"].result()
    assert len(described.scram_credential_infos) == 2, described

    cases = [
        ("PLAIN", "admin", "admin-secret", True),
        ("PLAIN", "admin", "admin", False),
        ("PLAIN", "bob", "builder-SCRAM_SHA_256", False),
        ("SCRAM-SHA-256", "bob", "builder-SCRAM_SHA_256", True),
        ("SCRAM-SHA-512", "bob", "builder-SCRAM_SHA_512", True),
        ("SCRAM-SHA-512", "bob", "builder-SCRAM_SHA_256", False),
        ("SCRAM-SHA-256", "nobody", "builder-SCRAM_SHA_256", False),
    ]
    for mechanism, user, password, is_allowed in cases:
        assert produces_and_consumes(mechanism, user, password) == is_allowed, (mechanism, user)
        assert kafka_python_logs_in(mechanism, user, password, 60_000 if is_allowed else 2000) == is_allowed, (mechanism, user)

    alter(admin, UserScramCredentialDeletion("bob", ScramMechanism.SCRAM_SHA_256))
    assert not produces_and_consumes("SCRAM-SHA-256", "bob", "builder-SCRAM_SHA_256")
    try:
        alter(admin, UserScramCredentialDeletion("bob", ScramMechanism.SCRAM_SHA_256))
        raise AssertionError("a credential was deleted twice")
    except KafkaException as error:
        assert error.args[0].name() == "RESOURCE_NOT_FOUND", error
    print(json.dumps({"logins": len(cases)}))


if __name__ == "__main__":
    sys.exit(main())
