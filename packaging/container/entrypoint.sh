#!/bin/bash
# The arguments are those of ringlog. But set-ups for Kafka's images give a whole command, such as `sh -c …`.
if [[ ${1:-} != -* && ( ${1:-} == */* || -f /usr/bin/${1:-} ) ]]; then
    exec "$@"
fi
exec /usr/bin/ringlog "$@"
