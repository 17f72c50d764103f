// kafkajs logs in with the token VALID, and is refused with INVALID.
'use strict'

const assert = require('node:assert')
const { Kafka, logLevel } = require('kafkajs')

async function describe(value) {
  const admin = new Kafka({
    brokers: [process.env.BOOTSTRAP],
    sasl: { mechanism: 'oauthbearer', oauthBearerProvider: async () => ({ value }) },
    connectionTimeout: 30000,
    retry: { retries: 0 },
    logLevel: logLevel.NOTHING,
  }).admin()
  try {
    await admin.connect()
    return await admin.describeCluster()
  } finally {
    await admin.disconnect()
  }
}

async function main() {
  assert.equal((await describe(process.env.VALID)).brokers.length, 1)
  await assert.rejects(describe(process.env.INVALID))
  console.log(JSON.stringify({ logins: 2 }))
}

main()
