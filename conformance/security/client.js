// client.js produce|consume: kafkajs as a client, as logins.sh describes them.
const { readFileSync } = require('fs')
const { Kafka, logLevel } = require('kafkajs')
const { BROKER, PROTOCOL, MECHANISM, LOGIN, PASSWORD, CA, CERT, TOPIC: topic } = process.env

const own = CERT ? readFileSync(CERT) : undefined
const kafka = new Kafka({
  brokers: [BROKER], logLevel: logLevel.NOTHING, connectionTimeout: 60000, authenticationTimeout: 60000,
  retry: { retries: process.argv[2] === 'produce' ? 0 : 10 },
  ssl: PROTOCOL.endsWith('SSL') && { ca: readFileSync(CA), cert: own, key: own },
  sasl: MECHANISM ? { mechanism: MECHANISM, username: LOGIN, password: PASSWORD } : undefined,
})

async function produce() {
  const p = kafka.producer()
  await p.connect()
  await p.send({ topic, messages: readFileSync(0, 'utf8').trim().split('\n').map(value => ({ value })) })
  await p.disconnect()
}

async function consume() {
  const c = kafka.consumer({ groupId: topic }), values = []
  await c.subscribe({ topic, fromBeginning: true })
  await new Promise(done => c.run({ eachMessage: async ({ message }) => values.push(message.value) === 1000 && done() }))
  console.log(values.join('\n'))
}

({ produce, consume })[process.argv[2]]().then(() => process.exit(0), e => {
  console.error(e.message)
  process.exit(1)
})
