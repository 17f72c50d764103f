#!/bin/bash
# Installs the dependencies of the tests, and runs the tests.
#
#   ./scripts/test.sh                          the tests that need only Rust, a C compiler and Python
#   ./scripts/test.sh --all                    also those that need Kafka, other clients, a browser, servers or root
#   ./scripts/test.sh [--all] --test broker hostile::   any arguments of `cargo test`, with the dependencies that are installed
#
# Without --all, it installs only the Python clients, into .test-deps. With --all, it also uses the system's package manager, as
# root or with sudo if that needs no password. It reports dependencies that it cannot install, and skips their tests. With CI=true,
# that is a failure.
# RINGLOG_LONG_TRIALS=1 gives the trials their long forms, and the property tests fresh seeds.
# RINGLOG_TEST_BROKER=kafka runs the client tests with Apache Kafka instead.
set -euo pipefail
cd "$(dirname "$0")/.."

readonly deps=$PWD/.test-deps
readonly go_version=1.26.8 node_major=18 kafka_version=4.4.0 azurite_version=3.35.0
readonly python_packages=('confluent-kafka[avro,json,protobuf]==2.16.2' kafka-python==3.0.12 aiokafka==0.14.0
    attrs==26.1.0 authlib==1.10.0 avro==1.12.2 cachetools==8.0.5 fastavro==1.14.0 googleapis-common-protos==1.76.0
    httpx2==2.18.4 jsonschema==4.26.0 protobuf==7.37.1 requests==2.34.2
    lz4==4.4.5 python-snappy==0.7.3 zstandard==0.25.0 cramjam==2.14.0 ruff==0.17.8 mypy==2.5.0)
readonly moto_packages=('moto[s3]==5.2.7' flask flask-cors)
missing=()

have() { command -v "$1" > /dev/null; }
say() { printf '== %s\n' "$*"; }
# lacks NAME REASON: remembers that the tests of NAME will be skipped.
lacks() { missing+=("$1: $2"); printf '!! %s: %s\n' "$1" "$2" >&2; }
# quietly NAME COMMAND...: runs a command; its output is shown only if it fails.
quietly() {
    local log=$deps/log-${1//[^a-z]/-} name=$1; shift
    "$@" > "$log" 2>&1 || { tail -n 20 "$log" >&2; lacks "$name" "$* failed"; return 1; }
}
# fresh NAME VERSION: succeeds if NAME was installed in this VERSION. done_with remembers the version.
fresh() { [[ -f $deps/stamp-$1 && $(< "$deps/stamp-$1") == "$2" ]]; }
done_with() { printf '%s\n' "$2" > "$deps/stamp-$1"; }

as_root() {
    if [[ $EUID -eq 0 ]]; then "$@"; elif have sudo && sudo -n true 2> /dev/null; then sudo -n "$@"; else return 1; fi
}

# install_system MANAGER PACKAGE...: installs packages with the system's package manager.
install_system() {
    local manager=$1; shift
    [[ $# -gt 0 ]] || return 0
    say "installing $*"
    case $manager in
        apt-get)
            as_root apt-get update -qq > "$deps/log-system" 2>&1 || true
            local install=(as_root env DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends) package
            # One call is quicker, but a single unknown package fails it.
            "${install[@]}" "$@" >> "$deps/log-system" 2>&1 && return
            for package in "$@"; do
                "${install[@]}" "$package" >> "$deps/log-system" 2>&1 || lacks "$package" "apt-get cannot install it"
            done ;;
        dnf) as_root dnf install -y -q "$@" > "$deps/log-system" 2>&1 || lacks "$*" "dnf cannot install them" ;;
        pacman) as_root pacman -Sy --noconfirm --needed "$@" > "$deps/log-system" 2>&1 || lacks "$*" "pacman cannot install them" ;;
        apk) as_root apk add --quiet "$@" > "$deps/log-system" 2>&1 || lacks "$*" "apk cannot install them" ;;
    esac
}

# The required commands, and the package for each of them by package manager.
system_packages() {
    local manager wanted=() command apt dnf pacman apk
    for manager in apt-get dnf pacman apk none; do have $manager && break; done
    while read -r command apt dnf pacman apk; do
        present "$command" && continue
        case $manager in
            apt-get) wanted+=("$apt") ;; dnf) wanted+=("$dnf") ;; pacman) wanted+=("$pacman") ;; apk) wanted+=("$apk") ;;
        esac
    done <<- 'TABLE'
	cc       build-essential      gcc-c++             base-devel      build-base
	make     make                 make                make            make
	curl     curl                 curl                curl            curl
	kcat     kcat                 kcat                kcat            kcat
	shellcheck shellcheck         ShellCheck          shellcheck      shellcheck
	valgrind valgrind             valgrind            valgrind        valgrind
	mkfs.xfs xfsprogs             xfsprogs            xfsprogs        xfsprogs
	mkfs.btrfs btrfs-progs        btrfs-progs         btrfs-progs     btrfs-progs
	krb5kdc  krb5-kdc             krb5-server         krb5            krb5-server
	kadmin.local krb5-admin-server krb5-server        krb5            krb5-server
	sasl-gssapi libsasl2-modules-gssapi-mit cyrus-sasl-gssapi cyrus-sasl-gssapi cyrus-sasl-gssapiv2
	venv     python3-venv         python3             python          python3
	javac    default-jdk-headless java-21-openjdk-devel jdk-openjdk   openjdk21
	mvn      maven                maven               maven           maven
	node     nodejs               nodejs              nodejs          nodejs
	npm      npm                  nodejs-npm          npm             npm
	chromium chromium             chromium            chromium        chromium
	go       golang-go            golang              go              go
	TABLE
    if [[ $manager == none ]] || ! as_root true; then
        [[ ${#wanted[@]} -eq 0 ]] || printf '!! no package manager may be used; not installed: %s\n' "${wanted[*]}" >&2
    else
        install_system $manager "${wanted[@]}"
    fi
}

present() {
    case $1 in
        venv) python3 -c 'import venv, ensurepip' 2> /dev/null ;;
        chromium) have chromium || have chromium-browser || have google-chrome ;;
        krb5kdc | kadmin.local) PATH=$PATH:/usr/sbin have "$1" ;;
        sasl-gssapi) compgen -G '/usr/lib*/sasl2/libgssapiv2.so*' > /dev/null || compgen -G '/usr/lib/*/sasl2/libgssapiv2.so*' > /dev/null ;;
        *) have "$1" ;;
    esac
}

python_clients() {
    have python3 || { lacks python "no python3"; return; }
    local recipe="$(python3 --version) ${python_packages[*]}"
    fresh python "$recipe" && return
    say "Python clients"
    rm -rf "$deps/python" "$deps/stamp-python"
    present venv || { lacks python "Python has no venv module: install the package python3-venv"; return; }
    if quietly python python3 -m venv "$deps/python" &&
        quietly python "$deps/python/bin/pip" install --quiet --disable-pip-version-check "${python_packages[@]}"; then
        done_with python "$recipe"
    else
        # The tests would take an environment without the clients for a complete one.
        rm -rf "$deps/python"
    fi
}

node_client() {
    have node && have npm || { lacks kafkajs "no node with npm"; return; }
    (($(node -p 'process.versions.node.split(".")[0]') >= node_major)) || { lacks kafkajs "node is older than $node_major"; return; }
    local recipe; recipe=$(cksum < tests/clients/node/package-lock.json)
    fresh node "$recipe" && return
    say "kafkajs"
    mkdir -p "$deps/node"
    cp tests/clients/node/package.json tests/clients/node/package-lock.json "$deps/node/"
    quietly kafkajs npm --prefix "$deps/node" ci --no-audit --no-fund || return 0
    done_with node "$recipe"
}

browser_tools() {
    have node && have npm || { lacks playwright "no node with npm"; return; }
    (($(node -p 'process.versions.node.split(".")[0]') >= 20)) || { lacks playwright "node is older than 20"; return; }
    local recipe; recipe=$(cksum < tests/browser/package-lock.json)
    fresh browser "$recipe" && return
    say "Playwright, axe and Prettier"
    mkdir -p "$deps/browser"
    cp tests/browser/package.json tests/browser/package-lock.json "$deps/browser/"
    quietly playwright npm --prefix "$deps/browser" ci --no-audit --no-fund || return 0
    done_with browser "$recipe"
}

# A Go version that can build the program, or can download the toolchain that its go.mod names (1.21 or later).
go_toolchain() {
    [[ -x $deps/go/bin/go ]] && PATH=$deps/go/bin:$PATH
    have go && [[ $(go env GOVERSION) =~ ^go1\.([0-9]+) ]] && ((BASH_REMATCH[1] >= 21)) && return
    have curl || return 1
    local machine archive
    case $(uname -m) in x86_64) machine=amd64 ;; aarch64) machine=arm64 ;; *) return 1 ;; esac
    archive=go$go_version.linux-$machine.tar.gz
    say "Go $go_version"
    curl -fsSL -o "$deps/$archive" "https://dl.google.com/go/$archive" || return 1
    curl -fsSL "https://dl.google.com/go/$archive.sha256" | sed "s|\$|  $deps/$archive|" | sha256sum -c --quiet || return 1
    rm -rf "$deps/go" && tar -xzf "$deps/$archive" -C "$deps" && rm "$deps/$archive"
    PATH=$deps/go/bin:$PATH
}

go_client() {
    local recipe; recipe=$(cat tests/clients/go/*.go tests/clients/go/go.* | cksum)
    fresh go "$recipe" && return
    go_toolchain || { lacks franz-go "no Go from 1.21 on, and none to download"; return; }
    say "franz-go"
    # The compiler spends much of its time on garbage collection, and on symbols that no test needs.
    GOGC=400 quietly franz-go go build -C tests/clients/go -gcflags=all=-dwarf=false -ldflags=-w \
        -o "$deps/bin/franz-go" . || return 0
    done_with go "$recipe"
}

rdkafka_client() {
    local recipe; recipe=$(cat tests/clients/rdkafka/Cargo.* tests/clients/rdkafka/src/*.rs | cksum)
    fresh rdkafka "$recipe" && return
    have cc && have make || { lacks rdkafka "no C compiler with make"; return; }
    say "the rdkafka crate (builds librdkafka)"
    # By default, the C code takes minutes, for speed and symbols that no test needs.
    CFLAGS="-O0 -g0" CXXFLAGS="-O0 -g0" CARGO_PROFILE_DEV_DEBUG=0 quietly rdkafka cargo build --locked \
        --manifest-path tests/clients/rdkafka/Cargo.toml --target-dir "$deps/rdkafka" || return 0
    install "$deps/rdkafka/debug/rdkafka-client" "$deps/bin/"
    done_with rdkafka "$recipe"
}

# copy_jars POM DIRECTORY [OPTION...]: downloads the dependencies of a POM. That is too short to gain from the optimizing compiler.
copy_jars() {
    MAVEN_OPTS="-XX:TieredStopAtLevel=1 ${MAVEN_OPTS:-}" mvn -B -q -f "tests/clients/java/$1" dependency:copy-dependencies \
        -DincludeScope=runtime -DoutputDirectory="$2" "${@:3}"
}

kafka_jars() {
    local recipe
    recipe=$kafka_version-$(cksum < tests/clients/java/pom.xml | tr -d ' ')
    fresh kafka "$recipe" && return
    have mvn && have javac || { lacks kafka "no JDK with Maven"; return; }
    say "Apache Kafka $kafka_version (jars)"
    rm -rf "$deps"/kafka-*
    quietly kafka copy_jars pom.xml "$deps/kafka-$kafka_version" -Dkafka.version=$kafka_version || return 0
    done_with kafka "$recipe"
}

# The archive is optional: tests are slower without it.
kafka_class_archive() {
    local jars=$deps/kafka-$kafka_version recipe
    [[ -d $jars ]] && recipe=$jars-$(java -version 2>&1 | cksum) || return 0
    [[ -f $jars/classes.jsa ]] && fresh classes "$recipe" && return
    say "an archive of Kafka's classes"
    PYTHONPATH=scripts python3 -B -m lab.class_archive "$jars" > "$deps/log-classes" 2>&1 ||
        { echo "!! cannot create Kafka's class archive: see $deps/log-classes" >&2; return 0; }
    done_with classes "$recipe"
}

avro_jars() {
    local recipe
    recipe=$(cksum < tests/clients/java/avro-pom.xml | tr -d ' ')
    fresh avro "$recipe" && return
    have mvn && have javac || { lacks avro "no JDK with Maven"; return; }
    say "Apache Avro (jars)"
    rm -rf "$deps/avro"
    quietly avro copy_jars avro-pom.xml "$deps/avro" || return 0
    done_with avro "$recipe"
}

# The plugin's own class loader would prefer any second copy of Kafka's classes, so it gets only the one that Kafka has moved.
tiered_plugin() {
    local recipe home=$deps/tiered moved=org/apache/kafka/common/utils/ByteBufferInputStream.class
    recipe=$(cksum < tests/clients/java/tiered-pom.xml | tr -d ' ')
    fresh tiered "$recipe" && return
    have mvn && have javac || { lacks tiered "no JDK with Maven"; return; }
    say "Aiven's plugin for tiered storage (jars)"
    rm -rf "$home"
    quietly tiered copy_jars tiered-pom.xml "$home" -DexcludeArtifactIds=slf4j-api,lz4-java,snappy-java || return 0
    (cd "$home" && jar xf kafka-clients-*.jar $moved && jar cf moved.jar $moved && rm -r kafka-clients-*.jar org)
    done_with tiered "$recipe"
}

# MinIO, or else moto, which checks no signatures.
s3_server() {
    have minio || [[ -x $deps/minio/bin/minio || -x $deps/moto/bin/moto_server ]] && return
    local conda
    for conda in micromamba mamba conda; do
        have $conda || continue
        say "MinIO"
        $conda create -q -y -p "$deps/minio" --override-channels -c conda-forge minio-server > "$deps/log-minio" 2>&1 && return
    done
    say "moto, because MinIO is not installed, and micromamba or conda cannot install it"
    quietly moto python3 -m venv "$deps/moto" || return 0
    quietly moto "$deps/moto/bin/pip" install --quiet --disable-pip-version-check "${moto_packages[@]}" || return 0
}

azurite() {
    have node && have npm || { lacks azurite "no node with npm"; return; }
    fresh azurite $azurite_version && return
    say "Azurite"
    mkdir -p "$deps/azurite"
    quietly azurite npm --prefix "$deps/azurite" install --no-audit --no-fund --ignore-scripts azurite@$azurite_version || return 0
    done_with azurite $azurite_version
}

# The package is unpacked, because its installation would start a server.
prometheus_tools() {
    have promtool || [[ -x $deps/bin/promtool ]] && return
    have apt-get || { lacks promtool "not installed"; return; }
    say "Prometheus"
    local home=$deps/prometheus package
    rm -rf "$home" && mkdir "$home"
    as_root apt-get update -qq > /dev/null 2>&1 || true
    # Older releases of Debian have both programs in the first package.
    for package in prometheus promtool; do
        (cd "$home" && apt-get download -qq "$package" && dpkg -x "$package"_*.deb .) > /dev/null 2>&1 || true
    done
    quietly promtool install "$home/usr/bin/promtool" "$home/usr/bin/prometheus" "$deps/bin/" || true
    rm -rf "$home"
}

install_all() {
    system_packages
    have kcat || lacks kcat "not installed"
    python_clients
    node_client
    browser_tools
    go_client
    rdkafka_client
    kafka_jars
    kafka_class_archive
    avro_jars
    tiered_plugin
    s3_server
    azurite
    prometheus_tools
}

# Cargo runs one test program at a time, and only after it has built all of them. The integration tests spend much of their time
# waiting for brokers and timers, so the unit tests are built and run meanwhile.
run_all_tests() {
    local unit_log=$deps/log-unit-tests status=0
    : > "$log"
    # The pipe to run_unit_tests carries no data, but closes when the integration tests end. A background job would ignore Ctrl-C.
    { run_integration_tests | run_unit_tests > "$unit_log" 2>&1 3>&-; } 3>&1 || status=$?
    say "unit tests"
    tee -a "$log" < "$unit_log"
    return $status
}

run_integration_tests() {
    cargo test --no-fail-fast --test '*' "${build_options[@]}" 2>&1 3>&- | tee "$log" >&3
}

have_tests_started() { grep -a -q '^running ' "$log"; }

run_unit_tests() {
    # Cargo locks its directory until it starts the first test, and the integration tests must get that lock first.
    until have_tests_started; do
        # A status above 128 is a timeout.
        read -r -t 1 || (($? > 128)) || break
    done
    have_tests_started || { echo "not run, because the integration tests did not start"; return 1; }
    nice -n 19 cargo test --no-run --lib "${build_options[@]}" &&
        cargo test --no-fail-fast --lib "${build_options[@]}" < /dev/null
}

summary() {
    local log=$1 skipped deferred=0
    skipped=$(grep -a -o 'SKIPPED .*' "$log" || true)
    say "summary"
    [[ ${#missing[@]} -eq 0 ]] || printf 'missing: %s\n' "${missing[@]}"
    [[ -z $skipped ]] || printf '%s\n' "$skipped"
    if [[ -n ${DEFERRED_TESTS:-} ]]; then
        sort -u -o "$DEFERRED_TESTS" "$DEFERRED_TESTS"
        deferred=$(wc -l < "$DEFERRED_TESTS")
        echo "$deferred tests need more than this run has installed, and run with ./scripts/test.sh --all"
    fi
    awk -v deferred="$deferred" '/^test result: / { passed += $4; failed += $6; ignored += $8 }
         /SKIPPED / { skipped++ }
         END { printf "%d passed, %d failed, %d skipped\n", passed - skipped - deferred, failed, ignored + skipped }' "$log"
}

mkdir -p "$deps/bin"
have cargo || { echo "Rust is needed: https://rustup.rs" >&2; exit 1; }
if [[ ${1:-} == --all ]]; then
    shift
    install_all
else
    python_clients
    if [[ $# -eq 0 ]]; then
        # Each test that needs more adds its name to this file, instead of running.
        export DEFERRED_TESTS=$deps/deferred
        : > "$DEFERRED_TESTS"
    fi
fi
if [[ ${CI:-} == true && ${#missing[@]} -gt 0 ]]; then
    printf 'missing, and CI skips nothing: %s\n' "${missing[@]}" >&2
    exit 1
fi

# The tests mostly wait for brokers and timers, so a small machine can run more of them than it has cores. Tests that start a JVM or a
# browser need more processor time, so a run that may include them uses fewer threads.
threads=4
[[ -z ${DEFERRED_TESTS:-} ]] || threads=6
export RUST_TEST_THREADS=${RUST_TEST_THREADS:-$(($(nproc) < threads ? threads : $(nproc)))}

# The same commit must get the same verdict.
[[ -n ${RINGLOG_LONG_TRIALS:-} ]] || export PROPTEST_RNG_SEED=${PROPTEST_RNG_SEED:-1}

say "cargo test"
log=$deps/log-tests
status=0
if [[ $# -eq 0 ]]; then
    source .cargo/complete-run/settings.sh
    run_all_tests || status=$?
else
    cargo test --no-fail-fast "$@" 2>&1 | tee "$log" || status=$?
fi
summary "$log"
exit "$status"
