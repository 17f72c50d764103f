#!/usr/bin/env bash
# Writes the broker's key and chain in old formats. Few iterations let a fuzzer get past the encryption.
set -euo pipefail
cd "$(dirname "$0")"
rm -f ./*.p12 ./*.jceks ./*.pem

export_key() { openssl pkcs12 -export -legacy -in ../broker.pem -certfile ../authority.pem -passout pass:secret -iter 1 "$@"; }
export_key -out broker-rc2.p12
export_key -out broker-open.p12 -nomac -certpbe PBE-SHA1-3DES

keytool -genseckey -alias secret -keyalg AES -keysize 128 -keystore broker.jceks -storetype JCEKS -storepass secret -keypass secret \
    -J-Djdk.jceks.iterationCount=10000 2> /dev/null
keytool -importkeystore -srckeystore ../broker.p12 -srcstorepass secret -destkeystore broker.jceks -deststoretype JCEKS \
    -deststorepass secret -J-Djdk.jceks.iterationCount=10000 2> /dev/null

{
    openssl ec -in ../broker.pem -des3 -passout pass:secret 2> /dev/null
    openssl x509 -in ../broker.pem
    cat ../authority.pem
} > broker-des.pem
