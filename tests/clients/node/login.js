// Logs in with TLS, and writes one record: login.js MECHANISM USER PASSWORD TOPIC. Prints "written", or the error that a
// user sees.
'use strict'

const { Kafka, logLevel } = require('kafkajs')

const [mechanism, username, password, topic] = process.argv.slice(2)
const producer = new Kafka({
  brokers: [process.env.BOOTSTRAP],
  ssl: true,
  sasl: { mechanism, username, password },
  logLevel: logLevel.NOTHING,
  connectionTimeout: 60000,
  authenticationTimeout: 60000,
}).producer()

producer.connect()
  .then(() => producer.send({ topic, messages: [{ value: 'a' }] }))
  .then(() => 'written', (error) => error.message)
  .then((outcome) => process.stdout.write(`${outcome}\n`, () => process.exit(0)))
