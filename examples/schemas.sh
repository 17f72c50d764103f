#!/bin/sh
# Register a schema, let the broker enforce it, and read a record back over HTTP.
# The broker needs the registry and the proxy: see docs/start/schema-registry.md and docs/start/http-proxy.md.
set -e
proxy=${PROXY:-http://127.0.0.1:8082}

ringlog topic create orders
echo '{"type":"record","name":"Order","fields":[{"name":"item","type":"string"}]}' |
  ringlog schema register orders-value - --type avro
ringlog schema set orders-value validation=strict

echo '{"item":"tea"}' | ringlog produce orders --subject orders-value
echo 'no order' | ringlog produce orders || echo refused

post() { curl -fsS -o /dev/null -H 'Content-Type: application/json' "$proxy/consumers/$1" -d "$2"; }
post shop '{"name":"me","format":"avro","auto.offset.reset":"earliest"}'
post shop/instances/me/subscription '{"topics":["orders"]}'
curl -fsS "$proxy/consumers/shop/instances/me/records?timeout=30000"
