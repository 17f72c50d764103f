// Fills a broker with a small shop, so that every page of the console has something to show.
"use strict";

const { Kafka, logLevel } = require("kafkajs");

/** Text that would run, or turn the line around, if the page took it for anything but text. */
const HOSTILE = `<img src=//example.org/x onerror="alert(1)">\u202e/../?#%`;

const TOPICS = [
  ["orders", 6, { "retention.ms": "259200000" }],
  ["payments", 3, {}],
  ["page-views", 12, { "retention.ms": "86400000" }],
  ["customers", 2, { "cleanup.policy": "compact" }],
  ["strange", 1, {}],
  ["dlq.payments", 1, { "errors.deadletterqueue.group.enable": "true" }],
];

/** Each partition of `orders` gets 100 records, the last of them a minute ago. */
const ORDERS = 600;
const ORDER_STEP_MS = 12_000;

const pick = (number, choices) => choices[number % choices.length];
const times = (length, make) => Array.from({ length }, (_, number) => make(number));

function order(number) {
  const value = {
    id: 48000 + number,
    status: pick(number, ["paid", "shipped", "paid", "created", "refunded"]),
    total: ((number * 7919) % 30000) / 100,
    customer: {
      id: `c-${(number * 37) % 900}`,
      country: pick(number, ["DE", "US", "JP", "BR"]),
      business: number % 7 === 0,
    },
    items: times(1 + (number % 2), (item) => ({ sku: `A-${(number * 13 + item) % 500}`, count: 1 + item })),
  };
  return {
    key: `order-${value.id}`,
    value: JSON.stringify(value),
    partition: number % 6,
    headers: { source: "checkout" },
  };
}

function letter(number) {
  const facts = {
    topic: "payments",
    partition: 0,
    offset: number,
    group: "billing",
    "delivery.count": pick(number, [5, 1]),
    message: pick(number, ["The delivery limit was reached.", "The consumer rejected it."]),
  };
  const headers = Object.entries(facts).map(([name, fact]) => [`__dlq.errors.${name}`, String(fact)]);
  return { ...payment(number), headers: Object.fromEntries(headers) };
}

const payment = (number) => ({ key: `payment-${number}`, value: `{"order":${48000 + number},"method":"card"}` });

const STRANGE = [
  { key: HOSTILE, value: JSON.stringify({ [HOSTILE]: HOSTILE }), headers: { [HOSTILE]: HOSTILE } },
  { key: "large number", value: '{"id":9007199254740993,"__proto__":[]}' },
  { key: "bytes", value: Buffer.from("fffe0052696e676c6f67", "hex") },
  { key: "deep", value: "[".repeat(5000) + "]".repeat(5000) },
  { key: "wide", value: JSON.stringify(times(100_000, (number) => number)) },
];

/** Returns a producer, and a function that disconnects all clients. The group `shop` has a member until then. */
async function seed(bootstrap) {
  const client = (clientId) => new Kafka({ brokers: [bootstrap], clientId, logLevel: logLevel.NOTHING });
  const [admin, producer] = [client("operator").admin(), client("checkout").producer()];
  const consumer = client("shop-1").consumer({ groupId: "shop", maxWaitTimeInMs: 500 });
  const clients = [admin, producer, consumer];
  await Promise.all(clients.map((client) => client.connect()));

  const entries = (settings) => Object.entries(settings).map(([name, value]) => ({ name, value }));
  await admin.createTopics({
    topics: TOPICS.map(([topic, numPartitions, settings]) => ({
      topic,
      numPartitions,
      configEntries: entries(settings),
    })),
  });
  const send = (topic, messages) => producer.send({ topic, messages });
  const first = Date.now() - 60_000 - ORDERS * ORDER_STEP_MS;
  await send(
    "orders",
    times(ORDERS, (number) => ({ ...order(number), timestamp: String(first + number * ORDER_STEP_MS) })),
  );
  await send("payments", times(900, payment));
  await send(
    "page-views",
    times(3000, (number) => ({ value: `GET /products/${number % 500}` })),
  );
  await send(
    "customers",
    times(400, (number) => ({ key: `c-${number}`, value: '{"country":"DE"}' })),
  );
  await send("dlq.payments", times(8, letter));
  await send("strange", STRANGE);

  const commit = (groupId, topic, offsets) =>
    admin.setOffsets({
      groupId,
      topic,
      partitions: offsets.map((offset, partition) => ({ partition, offset: String(offset) })),
    });
  await Promise.all([
    commit("audit", "orders", [90, 84, 97, 100, 71, 88]),
    commit("billing", "payments", [240, 200, 260]),
    commit(HOSTILE, "strange", [1]),
  ]);
  await consumer.subscribe({ topic: "orders", fromBeginning: true });
  await consumer.run({ eachBatch: async () => {} });
  return { send, disconnect: () => Promise.all(clients.map((client) => client.disconnect())) };
}

module.exports = { HOSTILE, order, seed };
