#!/usr/bin/env bash
# Writes the certificates of this folder.
set -euo pipefail
cd "$(dirname "$0")"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

new_key() { openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out "$work/$1.key" 2> /dev/null; }

sign() { # NAME SUBJECT EXTENSIONS
    openssl req -new -key "$work/$1.key" -subj "$2" -out "$work/$1.csr"
    openssl x509 -req -in "$work/$1.csr" -CA authority.pem -CAkey "$work/authority.key" -CAcreateserial \
        -CAserial "$work/serial" -days 36500 -extfile <(echo "$3") -out "$work/$1.crt" 2> /dev/null
    cat "$work/$1.key" "$work/$1.crt" > "$1.pem"
}

new_key authority
openssl req -x509 -new -key "$work/authority.key" -subj "/CN=Test Authority" -days 36500 -out authority.pem
new_key broker
sign broker "/CN=broker/O=Ringlog" "subjectAltName=DNS:localhost,IP:127.0.0.1"
new_key client
sign client "/DC=org/DC=example/O=Ringlog, Tests/OU=Clients/CN=alice" "extendedKeyUsage=clientAuth"

openssl pkcs8 -topk8 -v2 aes-256-cbc -in "$work/broker.key" -passout pass:secret -out "$work/encrypted.key"
cat "$work/encrypted.key" "$work/broker.crt" authority.pem > broker-encrypted.pem
openssl pkcs12 -export -in broker.pem -certfile authority.pem -name broker -passout pass:secret -out broker.p12
rm -f broker.jks authority.p12
keytool -importkeystore -srckeystore broker.p12 -srcstoretype PKCS12 -srcstorepass secret \
    -destkeystore broker.jks -deststoretype JKS -deststorepass secret -destkeypass secret 2> /dev/null
keytool -importcert -noprompt -alias authority -file authority.pem \
    -keystore authority.p12 -storetype PKCS12 -storepass secret 2> /dev/null
old/generate.sh
