# shellcheck shell=bash
# Functions for the hidden commands of guides.

set -o pipefail
brokers=()

# await_line PID LOG PATTERN: prints the matching line of a background process, or fails with its whole log.
await_line() {
    local deadline=$((SECONDS + 150))
    until grep -s "$3" "$2"; do
        if ! kill -0 "$1" 2> /dev/null || ((SECONDS > deadline)); then
            cat "$2"
            return 1
        fi
        sleep 0.1
    done
}

# start_broker COMMAND...: runs a broker in the background, and prints its line "ringlog ready".
start_broker() {
    local log
    log=$(mktemp "$GUIDE_HOME/broker-XXXX.log")
    "$@" > "$log" 2>&1 &
    brokers+=($!)
    await_line $! "$log" '^ringlog ready'
}

# stop_broker [SIGNAL]: stops the broker that was started last.
stop_broker() {
    kill "-${1:-TERM}" "${brokers[-1]}" || return
    wait "${brokers[-1]}"
    unset 'brokers[-1]'
}

# retry COMMAND: evaluates a command until it succeeds. The limit also ends the shell if its runner was killed.
retry() {
    local deadline=$((SECONDS + 150))
    until eval "$*"; do
        ((SECONDS < deadline)) || return 1
        sleep 0.3
    done
}

# The next functions run the nodes kafka1 to kafka3 from server.properties, which has the settings of kafka1 except its ID.
nodes=()

start_node() {
    local host=kafka$1
    sed "/^listeners=/s/kafka1/$host/g; s,/etc/ringlog,ringlog-secure/$host," server.properties > "$host.properties"
    echo "node.id=$1" >> "$host.properties"
    ringlog --config "$host.properties" --data-dir "data$1" --admin "$host:9644" --cores 1 > "$host.log" 2>&1 &
    nodes[$1]=$!
}

start_nodes() {
    local id
    for id in 1 2 3; do start_node $id; done
    for id in 1 2 3; do retry "grep -q '^ringlog ready' kafka$id.log" || return; done
}

# roll_nodes: a rolling restart with the current server.properties.
roll_nodes() {
    local id
    for id in 1 2 3; do
        ringlog cluster wait --within 150s || { tail -n 30 kafka?.log; return 1; }
        kill "${nodes[id]}" && wait "${nodes[id]}"
        rm "kafka$id.log"
        start_node $id
        retry "grep -qs '^ringlog ready' kafka$id.log" || { tail -n 30 kafka?.log; return 1; }
    done
}

# start_writer: one producer that writes to the topic orders until stop_writer.
start_writer() {
    rm -f stop-writer
    { until [[ -e stop-writer ]]; do echo record; sleep 0.1; done; } | tee -a written | ringlog produce orders --timeout 60 &
    writer=$!
}

# stop_writer: fails if the producer has failed, or if the topic lacks any of its records.
stop_writer() {
    touch stop-writer
    wait "$writer" && retry "ringlog consume orders | cmp - written"
}

# start_static_quorum: runs the nodes kafka1 to kafka3 with controller.quorum.voters.
start_static_quorum() {
    printf '%s\n' listeners=PLAINTEXT://kafka1:9092 \
        controller.quorum.voters=1@kafka1:9093,2@kafka2:9093,3@kafka3:9093 > server.properties
    export RINGLOG_SERVER=kafka1:9092,kafka2:9092
    start_nodes
}

# create_certificate HOST CA_FILE KEYSTORE: a self-signed certificate, and a PEM keystore that also has its key.
create_certificate() {
    openssl req -x509 -newkey rsa:2048 -noenc -subj "/CN=$1" -addext "subjectAltName=DNS:$1" \
        -addext basicConstraints=CA:FALSE -out "$2" -keyout "$3" && cat "$2" >> "$3"
}

# prepare_tls: creates ca.pem and kafka1.pem, the results of the TLS guide.
prepare_tls() {
    create_certificate kafka1 ca.pem kafka1.pem
}

# prepare_scram: creates the settings of a broker with TLS, SCRAM and ACLs, and of its user alice, who manages the topic orders.
prepare_scram() {
    prepare_tls || return
    cat > server.properties <<- 'END'
	listeners=SASL_SSL://kafka1:9092
	ssl.keystore.location=kafka1.pem
	sasl.enabled.mechanisms=SCRAM-SHA-512
	authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
	END
    cat > alice.properties <<- 'END'
	security.protocol=SASL_SSL
	ssl.truststore.type=PEM
	ssl.truststore.location=ca.pem
	sasl.mechanism=SCRAM-SHA-512
	sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="alice" password="alice-secret";
	END
    echo alice-secret | ringlog user add alice --password-file - --config server.properties --can-manage orders &&
        start_broker ringlog --config server.properties &&
        ringlog topic create orders --server kafka1:9092 --command-config alice.properties &&
        stop_broker TERM
}

# fill_in_token FILE: replaces TOKENID and HMAC in a file with the delegation token that the previous command has printed.
fill_in_token() {
    local id hmac
    read -r id hmac _ < <(grep User: "$GUIDE_HOME/previous-output" | tail -n 1) &&
        sed -i "s,\"TOKENID\",\"$id\",; s,\"HMAC\",\"$hmac\"," "$1"
}

# start_provider: runs the identity provider https://id.example.org. Its certificate replaces the system's CA certificates.
start_provider() {
    local keystore=$GUIDE_HOME/provider.pem log=$GUIDE_HOME/provider.log
    export SSL_CERT_FILE=$GUIDE_HOME/provider-ca.pem
    create_certificate id.example.org "$SSL_CERT_FILE" "$keystore" || return
    PYTHONPATH=scripts python3 -B -m lab.guides.provider "$keystore" > "$log" 2>&1 &
    await_line $! "$log" '^provider ready'
}

# start_kdc: runs a KDC for the realm EXAMPLE.ORG, and creates broker.keytab and alice.keytab. The host's realm is not used.
start_kdc() {
    local home=$GUIDE_HOME/kdc PATH=$PATH:/usr/sbin
    mkdir "$home" || return
    export KRB5_CONFIG=$home/krb5.conf KRB5_KDC_PROFILE=$home/krb5.conf KRB5CCNAME=FILE:$home/tickets KRB5RCACHEDIR=$home
    cat > "$KRB5_CONFIG" <<- END
	[libdefaults]
	default_realm = EXAMPLE.ORG
	dns_lookup_kdc = false
	udp_preference_limit = 1
	[realms]
	EXAMPLE.ORG = {
	kdc = 127.0.0.1:88
	kdc_listen = 127.0.0.1:88
	kdc_tcp_listen = 127.0.0.1:88
	database_name = $home/database
	key_stash_file = $home/stash
	}
	[logging]
	default = STDERR
	END
    kdb5_util create -s -P master || return
    kadmin.local -p admin <<- 'END' || return
	addprinc -randkey +requires_preauth kafka/kafka1
	ktadd -k broker.keytab kafka/kafka1
	addprinc -randkey +requires_preauth alice
	ktadd -k alice.keytab alice
	END
    krb5kdc -n > "$home/log" 2>&1 &
    await_line $! "$home/log" 'commencing operation'
}
