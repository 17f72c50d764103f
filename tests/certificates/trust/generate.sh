#!/usr/bin/env bash
# Writes the certificates of this folder. Each NAME.pem has a key and its chain, without the root, and names localhost.
set -euo pipefail
cd "$(dirname "$0")"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
rm -f ./*.pem ./*.p12 ./*.jks

HOST=subjectAltName=DNS:localhost

issue() { # NAME ISSUER EXTENSION...: without extensions, OpenSSL before 3.2 writes version 1
    local name=$1 issuer=$2 signer=(-CA "$2.pem" -set_serial "$RANDOM") extensions=()
    shift 2
    [[ $issuer == self ]] && signer=(-signkey "$work/key")
    [[ $# -gt 0 ]] && printf '%s\n' "$@" > "$work/extensions" && extensions=(-extfile "$work/extensions")
    openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out "$work/key"
    openssl req -new -key "$work/key" -subj "/CN=$name" |
        openssl x509 -req "${signer[@]}" "${extensions[@]}" -days 36500 -out "$work/$name.crt" 2> /dev/null
    cat "$work/key" "$work/$name.crt" > "$name.pem"
}

keytool() { command keytool -storepass secret -noprompt "$@" 2> /dev/null; }

self_signed() { # NAME OPTION...: as keytool makes it, without basic constraints
    keytool -genkeypair -keystore "$work/$1.p12" -alias "$1" -keyalg RSA -dname "CN=$1" -ext san=dns:localhost "${@:2}"
    openssl pkcs12 -in "$work/$1.p12" -passin pass:secret -nodes | sed -n '/BEGIN/,/END/p' > "$1.pem"
}

issue root self basicConstraints=CA:TRUE $HOST
issue root-v1 self
issue no-signer self basicConstraints=CA:TRUE keyUsage=digitalSignature
self_signed keytool -validity 36500
self_signed expired -startdate -2d -validity 1
# Java writes keys on elliptic curves without their public keys.
for store in 256.p12:PKCS12 384.jks:JKS; do
    keytool -genkeypair -keystore "keytool-p${store%:*}" -storetype "${store#*:}" -keypass secret -alias ec -keyalg EC \
        -groupname "secp${store%.*}r1" -dname CN=ec -ext san=dns:localhost -validity 36500
done
openssl pkcs12 -in keytool-p256.p12 -passin pass:secret -nodes | sed -n '/BEGIN/,/END/p' > keytool-p256.pem
issue leaf root basicConstraints=CA:FALSE $HOST
issue leaf-v1 root
issue middle root basicConstraints=CA:TRUE keyUsage=keyCertSign
issue middle-no-signer root basicConstraints=CA:TRUE keyUsage=digitalSignature
for issuer in root root-v1 no-signer keytool leaf leaf-v1 middle middle-no-signer; do
    issue "by-$issuer" "$issuer" $HOST
    [[ $issuer == root* ]] || openssl x509 -in "$issuer.pem" >> "by-$issuer.pem"
done
rm middle.pem middle-no-signer.pem

# A key with its chain; the same with the root as an entry; and the root alone, which OpenSSL does not mark as an entry.
openssl pkcs12 -export -in leaf.pem -certfile "$work/root.crt" -name leaf -passout pass:secret -out chain.p12
openssl pkcs12 -export -nokeys -in "$work/root.crt" -passout pass:secret -out unmarked.p12
for store in chain.jks:JKS entry.jks:JKS entry.p12:PKCS12; do
    file=${store%:*}
    keytool -importkeystore -srckeystore chain.p12 -srcstorepass secret -destkeystore "$file" -deststoretype "${store#*:}"
    [[ $file == chain.* ]] || keytool -importcert -alias root -file "$work/root.crt" -keystore "$file"
done
