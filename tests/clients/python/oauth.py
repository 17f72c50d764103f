"""Logs in with OAUTHBEARER. librdkafka gets its tokens from the provider, and kafka-python from the environment."""

import json
import os

import kafka
from confluent_kafka import Producer
from kafka.net.sasl.oauth import AbstractTokenProvider

BOOTSTRAP = os.environ["BOOTSTRAP"]


def librdkafka_refusal(client):
    errors, delivered = [], []
    producer = Producer(
        {
            "bootstrap.servers": BOOTSTRAP,
            "security.protocol": "SASL_PLAINTEXT",
            "sasl.mechanism": "OAUTHBEARER",
            "sasl.oauthbearer.method": "oidc",
            "sasl.oauthbearer.token.endpoint.url": os.environ["TOKEN_URL"],
            "sasl.oauthbearer.client.id": client,
            "sasl.oauthbearer.client.secret": "hush",
            "sasl.oauthbearer.extensions": "zone=a",
            "error_cb": lambda error: error.name() == "_AUTHENTICATION" and errors.append(error.str()),
        }
    )
    producer.produce("of-librdkafka", b"x", on_delivery=lambda error, _: delivered.append(error))
    while not delivered and not errors:
        producer.poll(0.1)
    assert errors or delivered == [None], delivered
    producer.purge()
    return errors[0] if errors else None


class Given(AbstractTokenProvider):
    def __init__(self, name):
        self.name = name

    def token(self):
        return os.environ[self.name]


def kafka_python_refusal(token, patience_ms):
    try:
        producer = kafka.KafkaProducer(
            bootstrap_servers=BOOTSTRAP,
            security_protocol="SASL_PLAINTEXT",
            sasl_mechanism="OAUTHBEARER",
            sasl_oauth_token_provider=Given(token),
            bootstrap_timeout_ms=patience_ms,
        )
    except kafka.errors.KafkaError as error:
        return repr(error)
    producer.send("of-kafka-python", b"x").get(60)
    producer.close()
    return None


assert librdkafka_refusal("ann") is None
assert kafka_python_refusal("VALID", 60_000) is None
refusals = [librdkafka_refusal("stranger"), kafka_python_refusal("INVALID", 2000)]
assert "invalid_token" in refusals[0] and refusals[1], refusals
print(json.dumps({"refusals": refusals}))
