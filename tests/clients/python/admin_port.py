"""Reads the pages of an admin port that has the protection of a listener. The argument is the listener's protocol."""

import base64
import http.client
import json
import os
import ssl
import sys

from confluent_kafka import admin

CERTIFICATES = os.environ["CERTIFICATES"]


def get(path, authorization=None, encrypted=True, certificate=None):
    context = ssl.create_default_context(cafile=f"{CERTIFICATES}/authority.pem")
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT
    if certificate:
        context.load_cert_chain(f"{CERTIFICATES}/{certificate}")
    address = os.environ["ADMIN"]
    connection = http.client.HTTPSConnection(address, context=context) if encrypted else http.client.HTTPConnection(address)
    connection.request("GET", path, headers={"Authorization": authorization} if authorization else {})
    return connection.getresponse()


def basic(both):
    return "Basic " + base64.b64encode(both.encode()).decode()


def bearer(name):
    return "Bearer " + os.environ[name]


def describes_cluster(principal):
    resource = (admin.ResourceType.BROKER, "kafka-cluster", admin.ResourcePatternType.LITERAL)
    return admin.AclBinding(*resource, principal, "*", admin.AclOperation.DESCRIBE, admin.AclPermissionType.ALLOW)


def with_logins():
    client = admin.AdminClient(
        {
            "bootstrap.servers": os.environ["BOOTSTRAP"],
            "security.protocol": "SASL_SSL",
            "ssl.ca.location": f"{CERTIFICATES}/authority.pem",
            "sasl.mechanism": "PLAIN",
            "sasl.username": "admin",
            "sasl.password": "admin-secret",
        }
    )
    info = admin.ScramCredentialInfo(admin.ScramMechanism.SCRAM_SHA_512, 4096)
    client.alter_user_scram_credentials([admin.UserScramCredentialUpsertion("bob", info, b"builder")])["bob"].result()
    assert get("/metrics", basic("bob:builder")).status == 403
    for future in client.create_acls([describes_cluster("User:bob"), describes_cluster("Group:ops")]).values():
        future.result()
    for authorization, status in [
        (basic("admin:admin-secret"), 200),
        (basic("bob:builder"), 200),
        (bearer("OF_OPS"), 200),
        (bearer("OF_NOBODY"), 403),
        (bearer("EXPIRED"), 401),
        (basic("admin:builder"), 401),
        (basic("bob:"), 401),
        (basic("eve:builder"), 401),
        ("Digest a", 401),
    ]:
        assert get("/metrics", authorization).status == status, authorization
    answer = get("/metrics")
    challenges = [challenge.split()[0] for challenge in answer.headers.get_all("WWW-Authenticate")]
    assert (answer.status, challenges) == (401, ["Basic", "Bearer"]), challenges
    assert get("/metrics", basic("admin:admin-secret"), encrypted=False).status == 403


def with_certificates():
    assert get("/metrics", certificate="client.pem").status == 200
    assert get("/metrics", certificate="broker.pem").status == 403
    assert get("/metrics").status == 403


{"SASL_SSL": with_logins, "SSL": with_certificates}[sys.argv[1]]()
for encrypted in (True, False):
    for page in ("/health/live", "/health/ready"):
        assert get(page, encrypted=encrypted).status == 200, page
print(json.dumps({"protocol": sys.argv[1]}))
