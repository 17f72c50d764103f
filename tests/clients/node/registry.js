// Calls every method of @kafkajs/confluent-schema-registry, and sends its records through the broker with kafkajs.
// REGISTRY has the URL of an empty registry.
'use strict'

const assert = require('node:assert/strict')
const { subscribe } = require('node:diagnostics_channel')
const { SchemaRegistry, SchemaType, COMPATIBILITY } = require('@kafkajs/confluent-schema-registry')
const { Kafka, Partitioners, logLevel } = require('kafkajs')

// A client caches schemas, so only a new one is sure to ask the registry.
const registry = () => new SchemaRegistry({ host: process.env.REGISTRY, retry: { retries: 0 } })

// The client's errors have the status and the message, but no code. So this listens to the answers themselves.
let lastError = ''
subscribe('http.client.response.finish', ({ response }) => {
  if (response.statusCode < 400) return
  lastError = ''
  response.on('data', (chunk) => { lastError += chunk })
})

async function refused(code, call) {
  await assert.rejects(call, (error) => {
    const answer = JSON.parse(lastError)
    assert.equal(answer.error_code, code, lastError)
    assert.ok(error.message.includes(answer.message), error.message)
    return true
  })
}

const plain = (value) => JSON.parse(JSON.stringify(value))
const record = (name, ...fields) => ({ type: 'record', name, namespace: 'shop', fields })
const avro = (schema, references) => ({ type: SchemaType.AVRO, schema: JSON.stringify(schema), references })
const json = (schema, references) => ({ type: SchemaType.JSON, schema: JSON.stringify(schema), references })
const HEAD = 'syntax = "proto3"; package shop; '
const protobuf = (body, references) => ({ type: SchemaType.PROTOBUF, schema: HEAD + body, references })

const FIRST = record('User', { name: 'id', type: 'int' })
const SECOND = record('User', ...FIRST.fields, { name: 'name', type: 'string', default: 'nobody' })
const BROKEN = record('User', { name: 'id', type: 'boolean' })

async function versions() {
  const client = registry()
  const subject = 'shop.User'
  await refused(40401, client.getLatestSchemaId(subject))
  await refused(40401, client.getRegistryIdBySchema(subject, avro(FIRST)))
  await refused(40403, client.getSchema(1))
  assert.equal((await client.register(avro(FIRST))).id, 1)
  assert.equal((await client.register(avro(SECOND))).id, 2)
  assert.equal((await client.register(FIRST, { subject: 'people' })).id, 1)
  assert.equal(await client.getLatestSchemaId(subject), 2)
  assert.equal(await client.getRegistryId(subject, 1), 1)
  assert.equal(await client.getRegistryIdBySchema(subject, avro(SECOND)), 2)
  assert.deepEqual((await registry().getSchema(2)).fields.map((field) => field.name), ['id', 'name'])
  assert.deepEqual((await client.api.Subject.all()).data(), ['people', subject])
  await refused(40402, client.getRegistryId(subject, 3))
  await refused(42202, client.getRegistryId(subject, 'newest'))
  await refused(40403, client.getRegistryIdBySchema(subject, avro(BROKEN)))
  await refused(42201, client.api.Subject.register({ subject, body: { schema: '{' } }))

  const old = await registry().encode(1, { id: 7 })
  assert.deepEqual([...old], [0, 0, 0, 0, 1, 14])
  const resolved = await registry().decode(old, { [SchemaType.AVRO]: { readerSchema: SECOND } })
  assert.deepEqual(plain(resolved), { id: 7, name: 'nobody' })
  await refused(40403, registry().decode(Buffer.from([0, 0, 0, 0, 99, 14])))
}

async function compatibility() {
  const client = registry()
  const { Subject } = client.api
  for (const [schema, fits] of [[SECOND, true], [BROKEN, false]]) {
    const answer = await Subject.compatible({ subject: 'people', body: { schema: JSON.stringify(schema) } })
    assert.equal(answer.data().is_compatible, fits)
  }
  await refused(409, client.register(avro(BROKEN), { subject: 'people' }))

  // The client takes a subject without a level of its own for a new one, and sets the level.
  const loose = { subject: 'loose', compatibility: COMPATIBILITY.NONE }
  await refused(40408, Subject.config(loose))
  await client.register(avro(FIRST), loose)
  assert.equal((await Subject.config(loose)).data().compatibilityLevel, 'NONE')
  assert.equal((await client.register(avro(BROKEN), loose)).id, 3)
  await assert.rejects(client.register(avro(SECOND), { subject: 'loose' }), /BACKWARD != NONE/)
  await refused(42203, Subject.updateConfig({ subject: 'loose', body: { compatibility: 'SIDEWAYS' } }))
}

// Each format has a schema that refers to another one. Returns an encoded order in each.
async function encodeOrders(order) {
  const $id = 'https://shop.example/money.json'
  const formats = [
    ['shop.Money', avro(record('Money', { name: 'cents', type: 'int' })),
      (references) => avro(record('Order', { name: 'total', type: 'shop.Money' }), references)],
    [$id, json({ $id, type: 'object', properties: { cents: { type: 'integer' } } }),
      (references) => json({ type: 'object', properties: { total: { $ref: $id } } }, references)],
    ['money.proto', protobuf('message Money { sint32 cents = 1; }'),
      (references) => protobuf('import "money.proto"; message Order { Money total = 1; }', references)],
  ]
  const values = []
  for (const [name, money, orderWith] of formats) {
    const subject = `money-${money.type}`
    const { id: moneyId } = await registry().register(money, { subject })
    assert.equal(await registry().getRegistryIdBySchema(subject, money), moneyId)
    const { id } = await registry().register(orderWith([{ name, subject, version: 1 }]), { subject: `order-${money.type}` })
    assert.equal(id, moneyId + 1)
    values.push(await registry().encode(id, order))
    await assert.rejects(registry().encode(id, { total: { cents: 'many' } }), /invalid/)
  }
  return values
}

async function throughTheBroker() {
  const order = { total: { cents: -250 } }
  const values = await encodeOrders(order)
  const kafka = new Kafka({ brokers: [process.env.BOOTSTRAP], logLevel: logLevel.NOTHING, connectionTimeout: 60000 })
  const admin = kafka.admin()
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
  const consumer = kafka.consumer({ groupId: 'orders', maxWaitTimeInMs: 50 })
  const clients = [admin, producer, consumer]
  await Promise.all(clients.map((client) => client.connect()))
  await admin.createTopics({ topics: [{ topic: 'orders', numPartitions: 1 }] })
  await producer.send({ topic: 'orders', messages: values.map((value) => ({ value })) })
  await consumer.subscribe({ topic: 'orders', fromBeginning: true })
  const received = []
  await new Promise((resolve, reject) => {
    const eachMessage = async ({ message }) => received.push(message.value) === values.length && resolve()
    consumer.run({ eachMessage }).catch(reject)
  })
  await Promise.all(clients.map((client) => client.disconnect()))
  assert.deepEqual(plain(await Promise.all(received.map((value) => registry().decode(value)))), [order, order, order])
}

versions().then(compatibility).then(throughTheBroker).then(
  () => console.log(JSON.stringify({ client: 'kafkajs', ok: true })),
  (error) => process.stderr.write(`${error.stack}\n`, () => process.exit(1)),
)
