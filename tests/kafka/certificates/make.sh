#!/usr/bin/env bash
# Writes the certificates and stores of the matrix into the current directory, as people make them.
# NAME.key is a key, NAME.crt its certificate, and NAME.pem both with their chain. The password is "secret" unless a line names another.
set -euo pipefail

readonly HOSTS=subjectAltName=DNS:localhost,IP:127.0.0.1 AUTHORITY=basicConstraints=critical,CA:TRUE

key() { # NAME KIND
    case $2 in
        P-* | secp*) openssl genpkey -algorithm EC -pkeyopt "ec_paramgen_curve:$2" ;;
        RSA-*) openssl genpkey -algorithm RSA -pkeyopt "rsa_keygen_bits:${2#RSA-}" 2> /dev/null ;;
        *) openssl genpkey -algorithm "$2" ;;
    esac > "$1.key"
}

# `openssl ca` takes any dates. Without extensions, it writes version 1 before OpenSSL 3.2. Since then, only `req -x509v1` does.
has_x509v1=$(openssl req -help 2>&1 | grep -c -e -x509v1 || true)
cat > ca.cnf << END
[ca]
default_ca = all
[all]
database = index
new_certs_dir = .
rand_serial = yes
unique_subject = no
policy = any
[any]
END
: > index

# NAME KIND ISSUER EXTENSION...; the variables cn, digest, dates and signing change the defaults.
issue() {
    local name=$1 issuer=$3 options=(-cert "$3.crt" -keyfile "$3.key")
    key "$name" "$2"
    shift 3
    [[ $issuer == self ]] && options=(-selfsign -keyfile "$name.key")
    [[ $# -gt 0 ]] && printf '%s\n' "$@" > extensions && options+=(-extfile extensions)
    openssl req -new -key "$name.key" -subj "/O=Tests/CN=${cn:-$name}" -out request
    # shellcheck disable=SC2086 # The dates and the options for signing are several words.
    if [[ $# == 0 && $has_x509v1 != 0 && -z ${dates:-} ]]; then
        options=(-CA "$issuer.crt" -CAkey "$issuer.key")
        [[ $issuer == self ]] && options=(-key "$name.key")
        openssl req -x509 -x509v1 -config ca.cnf "-${digest:-sha256}" -days 2 "${options[@]}" -in request -out "$name.crt"
    else
        openssl ca -batch -notext -preserveDN -config ca.cnf -md "${digest:-sha256}" ${dates:--days 2} ${signing:-} "${options[@]}" \
            -in request -out "$name.crt"
    fi 2> log || { cat log >&2 && false; }
    cp "$name.crt" "$name.chain"
    [[ $issuer == self ]] || cat "$issuer.chain" >> "$name.chain"
    cat "$name.key" "$name.chain" > "$name.pem"
}

issue ca RSA-2048 self $AUTHORITY
issue rsa RSA-2048 ca $HOSTS
issue ec P-256 ca $HOSTS
issue p384 P-384 ca $HOSTS
issue ed25519 ED25519 ca $HOSTS
issue rsa1024 RSA-1024 ca $HOSTS
issue k256 secp256k1 ca $HOSTS
digest=sha1 issue sha1 P-256 ca $HOSTS
issue p521 P-521 ca $HOSTS
digest=sha512 issue ca521 P-521 self $AUTHORITY
digest=sha512 issue by-ca521 P-521 ca521 $HOSTS
issue by-ca521-sha256 P-256 ca521 $HOSTS

export cn=localhost
issue v1 RSA-2048 ca
[[ $(openssl x509 -in v1.crt -noout -text) == *"Version: 1 "* ]] || { echo "OpenSSL has not written version 1" >&2 && false; }
issue v1-ec P-256 ca
dates="-startdate 20200101000000Z -enddate 20210101000000Z" issue v1-expired P-256 ca
dates="-startdate 20900101000000Z -enddate 20910101000000Z" issue v1-early P-256 ca
issue self-v1 P-256 self
issue name-only P-256 ca basicConstraints=CA:FALSE
issue name-and-address P-256 ca subjectAltName=IP:127.0.0.1
issue name-and-other-host P-256 ca subjectAltName=DNS:other
unset cn
issue other-name P-256 ca basicConstraints=CA:FALSE

under() { cn=localhost issue "by-$1" P-256 "$1"; }
issue ca-v1 P-256 self
under ca-v1
issue middle P-256 ca $AUTHORITY,pathlen:0
under middle
issue too-deep P-256 middle $AUTHORITY
under too-deep
issue middle-v1 P-256 ca
under middle-v1
cn=ca issue forger RSA-2048 self $AUTHORITY
under forger
issue bound P-256 ca $AUTHORITY 'nameConstraints=critical,permitted;DNS:example.org'
under bound
issue alone P-256 self basicConstraints=CA:FALSE $HOSTS
under alone
cn=alone issue same-name P-256 self basicConstraints=CA:FALSE $HOSTS
issue says-ca P-256 ca $AUTHORITY $HOSTS
issue any-purpose P-256 ca extendedKeyUsage=anyExtendedKeyUsage $HOSTS
issue mail-only P-256 ca extendedKeyUsage=emailProtection $HOSTS
issue policy P-256 ca certificatePolicies=critical,1.2.3.4 $HOSTS
issue critical P-256 ca 1.2.3.4=critical,ASN1:NULL $HOSTS
issue long-id P-256 ca 2.25.329800735698586629295641978511506172918=ASN1:NULL $HOSTS
issue encrypts RSA-2048 ca keyUsage=critical,keyEncipherment,dataEncipherment $HOSTS
issue certifies P-256 ca keyUsage=keyCertSign $HOSTS
issue signs P-256 ca keyUsage=digitalSignature nsCertType=client,server $HOSTS
issue ns-mail P-256 ca nsCertType=email $HOSTS
issue self-certifies P-256 self $AUTHORITY keyUsage=keyCertSign $HOSTS
issue self-critical P-256 self 1.2.3.4=critical,ASN1:NULL $HOSTS
dates="-startdate 20900101000000Z -enddate 20200101000000Z" issue reversed P-256 self $HOSTS
signing="-sigopt rsa_padding_mode:pss -sigopt rsa_pss_saltlen:32" issue pss P-256 ca $HOSTS
signing="-sigopt rsa_padding_mode:pss -sigopt rsa_pss_saltlen:max" issue pss-long P-256 ca $HOSTS

middle() { # NAME EXTENSION...
    issue "$1" P-256 ca $AUTHORITY "${@:2}"
    under "$1"
}
middle for-any extendedKeyUsage=anyExtendedKeyUsage
middle for-servers extendedKeyUsage=serverAuth
middle with-policy certificatePolicies=critical,1.2.3.4
middle our-unit 'nameConstraints=critical,permitted;dirName:unit' '[unit]' O=TESTS
middle other-unit 'nameConstraints=critical,permitted;dirName:unit' '[unit]' O=Others
middle not-our-unit 'nameConstraints=critical,excluded;dirName:unit' '[unit]' O=tests
middle network 'nameConstraints=critical,permitted;IP:10.0.0.0/255.0.0.0,permitted;email:example.org,permitted;URI:.example.org'
issue padded P-256 ca $AUTHORITY 2.5.29.15=DER:03:05:00:06:00:00:00
issue by-padded P-256 padded
issue endless P-256 ca $AUTHORITY,pathlen:2147483647
under endless
cn=admin.example.org issue inside P-256 bound
cn=admin.notexample.org issue outside P-256 bound
cn=admin.other.org issue renamed P-256 bound subjectAltName=DNS:example.org
cn="Jo Doe" issue person P-256 bound
cn=10.1.2.3 issue near P-256 network
cn=11.1.2.3 issue far P-256 network
cn=jo/emailAddress=jo@other.org issue other-mail P-256 network
issue our-mail P-256 network subjectAltName=email:jo@example.org
issue uri P-256 network subjectAltName=URI:spiffe://a.example.org/jo

encrypt() { # FILE OPTION...
    openssl pkcs8 -topk8 -provider legacy -provider default -in rsa.key -passout pass:secret "${@:2}" | cat - rsa.chain > "$1"
}
encrypt aes.pem -v2 aes-256-cbc
encrypt aes192.pem -v2 aes-192-cbc -v2prf hmacWithSHA512
encrypt des3.pem -v2 des3 -v2prf hmacWithSHA1
encrypt scrypt.pem -scrypt
for scheme in SHA1-3DES SHA1-RC2-40 SHA1-RC2-128 MD5-DES; do
    encrypt "$scheme.pem" -v1 "PBE-$scheme"
done
openssl rsa -in rsa.key -traditional -aes256 -passout pass:secret 2> /dev/null | cat - rsa.chain > traditional.pem
cat ec.key rsa.chain > mixed.pem

pack() { # FILE NAME OPTION...
    openssl pkcs12 -export -out "$1" -inkey "$2.key" -in "$2.chain" -name "$2" -passout pass:secret "${@:3}"
}
pack openssl3.p12 rsa
pack openssl1.p12 v1 -legacy
pack des3.p12 ec -keypbe PBE-SHA1-3DES -certpbe PBE-SHA1-3DES -macalg sha1
pack sha384.p12 ec -keypbe aes-128-cbc -certpbe aes-256-cbc -macalg sha384
pack sha512-224.p12 ec -macalg sha512-224
pack sha512-256.p12 ec -macalg sha512-256
pack no-mac.p12 ec -nomac
pack chain.p12 by-middle -legacy
pack p521.p12 p521
pack empty.p12 ec -passout pass:
pack empty-rc2.p12 ec -legacy -passout pass:
pack accents.p12 ec -passout pass:sécret
pack accents-rc2.p12 ec -legacy -passout pass:sécret
pack rsa1024.p12 rsa1024
openssl pkcs12 -export -nokeys -in ca.crt -passout pass:secret -out unmarked.p12
head -c 1000 openssl3.p12 > cut.p12
openssl x509 -in ca.crt -outform DER -out ca.der

keytool() { command keytool -J-XX:TieredStopAtLevel=1 -noprompt "$@" 2>> log; }
copy() { # FROM TO TYPE OPTION...
    keytool -importkeystore -srckeystore "$1" -srcstorepass secret -destkeystore "$2" -deststoretype "$3" -deststorepass secret "${@:4}"
}
trust() { # FILE TYPE OPTION...
    keytool -importcert -alias ca -file ca.crt -keystore "$1" -storetype "$2" -storepass secret "${@:3}"
}

copy openssl1.p12 java17.p12 PKCS12 &
copy openssl1.p12 java8.p12 PKCS12 -J-Dkeystore.pkcs12.legacy &
copy p521.p12 p521.jks JKS &
copy openssl3.p12 own-password.jks JKS -srcalias rsa -destkeypass another &
{
    keytool -genseckey -alias secret -keyalg AES -keysize 128 -keystore secrets.jceks -storetype JCEKS -storepass secret -keypass another
    copy des3.p12 secrets.jceks JCEKS -srcalias ec -destkeypass another -J-Djdk.jceks.iterationCount=10000
    trust secrets.jceks JCEKS
} &
{ cp openssl3.p12 two-keys.p12 && copy des3.p12 two-keys.p12 PKCS12; } &
{
    keytool -genkeypair -alias own -keyalg EC -groupname secp521r1 -dname CN=localhost -ext bc:c -keystore keytool.p12 -storepass secret
    openssl pkcs12 -in keytool.p12 -passin pass:secret -nodes | openssl pkey -out keytool.key
    openssl pkcs12 -in keytool.p12 -passin pass:secret -nokeys | openssl x509 | tee keytool.chain > keytool.crt
} &
trust java17-trust.p12 PKCS12 &
trust java8-trust.p12 PKCS12 -J-Dkeystore.pkcs12.legacy &
trust open-trust.p12 PKCS12 -J-Dkeystore.pkcs12.certProtectionAlgorithm=NONE &
trust trust.jks JKS &
for job in $(jobs -p); do
    wait "$job" || { cat log >&2 && false; }
done
under keytool
