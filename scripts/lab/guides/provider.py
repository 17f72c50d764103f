"""An OAuth identity provider with Keycloak's paths and one client. It listens on loopback in the network of a guide."""

import argparse
import base64
import json
import ssl
import subprocess
import time
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from urllib.parse import parse_qs

ISSUER = "https://id.example.org/realms/main"
ENDPOINTS = "/realms/main/protocol/openid-connect"
CLIENT, SECRET = "shop", "shop-secret"
KEY_ID = "1"
# OpenSSL's default for RSA keys.
PUBLIC_EXPONENT = 65537
TOKEN_SECONDS = 3600


def encoded(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


def public_key(key: Path) -> dict[str, str]:
    output = subprocess.check_output(["openssl", "rsa", "-in", key, "-noout", "-modulus"], text=True)
    modulus = bytes.fromhex(output.removeprefix("Modulus="))
    return {"kty": "RSA", "kid": KEY_ID, "n": encoded(modulus), "e": encoded(PUBLIC_EXPONENT.to_bytes(3, "big"))}


def token(key: Path) -> str:
    now = int(time.time())
    header = {"alg": "RS256", "kid": KEY_ID}
    claims = {"iss": ISSUER, "aud": "kafka", "sub": CLIENT, "iat": now, "exp": now + TOKEN_SECONDS}
    signed = ".".join(encoded(json.dumps(it).encode()) for it in (header, claims))
    signature = subprocess.check_output(["openssl", "dgst", "-sha256", "-sign", key], input=signed.encode())
    return f"{signed}.{encoded(signature)}"


class Provider(HTTPServer):
    def __init__(self, keystore: Path) -> None:
        super().__init__(("127.0.0.1", 443), Handler)
        self.key = keystore
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(keystore)
        self.socket = tls.wrap_socket(self.socket, server_side=True)


class Handler(BaseHTTPRequestHandler):
    server: Provider

    def do_GET(self) -> None:
        if self.path == f"{ENDPOINTS}/certs":
            self.respond(HTTPStatus.OK, {"keys": [public_key(self.server.key)]})
        else:
            self.send_error(HTTPStatus.NOT_FOUND)

    def do_POST(self) -> None:
        form = parse_qs(self.rfile.read(int(self.headers.get("Content-Length", 0))).decode())
        credentials = base64.b64encode(f"{CLIENT}:{SECRET}".encode()).decode()
        if self.path != f"{ENDPOINTS}/token":
            self.send_error(HTTPStatus.NOT_FOUND)
        elif form.get("grant_type") != ["client_credentials"]:
            self.respond(HTTPStatus.BAD_REQUEST, {"error": "unsupported_grant_type"})
        elif self.headers.get("Authorization") != f"Basic {credentials}":
            self.respond(HTTPStatus.UNAUTHORIZED, {"error": "invalid_client"})
        else:
            self.respond(HTTPStatus.OK, {"access_token": token(self.server.key), "token_type": "Bearer"})

    def respond(self, status: HTTPStatus, document: object) -> None:
        body = json.dumps(document).encode()
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("keystore", type=Path, help="a PEM file with a certificate and its RSA key, which also signs the tokens")
    provider = Provider(parser.parse_args().keystore)
    print("provider ready", flush=True)
    provider.serve_forever()


if __name__ == "__main__":
    main()
