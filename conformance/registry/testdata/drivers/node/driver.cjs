// driver.cjs confluent|kafkajs URL: JavaScript serializers as a driver. conformance/registry/driver.go describes the protocol.
const { createInterface } = require('node:readline')

/**
 * @typedef {{name: string, subject: string, schema: string}} Reference
 * @typedef {{topic: string, part: string, format: string, schema: string, references: Reference[], descriptors: string,
 *   message: string, inHeader: boolean, normalize: boolean, value?: any, payload: string, headers?: Record<string, string>}} Request
 * @typedef {{serialize(r: Request, headers: Record<string, Buffer>): Promise<Buffer>,
 *   deserialize(r: Request, payload: Buffer, headers: Record<string, Buffer>): Promise<any>}} Library
 */

/** @type {(url: string) => Library} */
function confluent(url) {
  const sr = require('@confluentinc/schemaregistry')
  const { createFileRegistry, createMutableRegistry, fromBinary, fromJson, toJson } = require('@bufbuild/protobuf')
  const { FileDescriptorSetSchema } = require('@bufbuild/protobuf/wkt')
  const [client, reader] = [0, 1].map(() => new sr.SchemaRegistryClient({ baseURLs: [url] })) // with separate caches
  /** @param {Request} r */
  const files = r => createFileRegistry(fromBinary(FileDescriptorSetSchema, Buffer.from(r.descriptors, 'base64')))
  return {
    async serialize(r, headers) {
      const part = r.part.toUpperCase(), config = r.inHeader ? { schemaIdSerializer: sr.HeaderSchemaIdSerializer } : {}
      if (r.format === 'PROTOBUF') {
        const registry = createMutableRegistry(files(r))
        return new sr.ProtobufSerializer(client, part, { ...config, registry, autoRegisterSchemas: true, normalizeSchemas: r.normalize })
          .serialize(r.topic, fromJson(registry.getMessage(r.message), r.value), headers)
      }
      const references = []
      for (const { name, subject, schema } of r.references) {
        await client.register(subject, { schemaType: r.format, schema })
        references.push({ name, subject, version: await client.getVersion(subject, { schemaType: r.format, schema }) })
      }
      await client.register(`${r.topic}-${r.part}`, { schemaType: r.format, schema: r.schema, references })
      const Serializer = r.format === 'AVRO' ? sr.AvroSerializer : sr.JsonSerializer
      return new Serializer(client, part, { ...config, useLatestVersion: true, validate: true }).serialize(r.topic, r.value, headers)
    },
    async deserialize(r, payload, headers) {
      const Deserializer = { AVRO: sr.AvroDeserializer, JSON: sr.JsonDeserializer, PROTOBUF: sr.ProtobufDeserializer }[r.format]
      const value = await new Deserializer(reader, r.part.toUpperCase(), { validate: true }).deserialize(r.topic, payload, headers)
      return r.format === 'PROTOBUF' ? toJson(files(r).getMessage(value.$typeName), value) : value
    },
  }
}

/** @type {(url: string) => Library} */
function kafkajs(url) {
  const { SchemaRegistry } = require('@kafkajs/confluent-schema-registry')
  const writer = new SchemaRegistry({ host: url }), reader = new SchemaRegistry({ host: url }) // with separate caches
  return {
    async serialize(r) {
      const references = []
      for (const { name, subject, schema } of r.references) {
        await writer.register({ type: r.format, schema }, { subject })
        references.push({ name, subject, version: 1 })
      }
      const { id } = await writer.register({ type: r.format, schema: r.schema, references }, { subject: `${r.topic}-${r.part}` })
      return writer.encode(id, r.value)
    },
    deserialize: (_, payload) => reader.decode(payload),
  }
}

/** @type {(library: Library, r: Request) => Promise<object>} */
async function respond(library, r) {
  const headers = Object.fromEntries(Object.entries(r.headers ?? {}).map(([k, v]) => [k, Buffer.from(v, 'base64')]))
  if (!('value' in r)) return { value: await library.deserialize(r, Buffer.from(r.payload, 'base64'), headers) }
  const payload = (await library.serialize(r, headers)).toString('base64')
  return { payload, headers: Object.fromEntries(Object.entries(headers).map(([k, v]) => [k, v.toString('base64')])) }
}

async function main() {
  const library = (process.argv[2] === 'confluent' ? confluent : kafkajs)(process.argv[3])
  for await (const line of createInterface({ input: process.stdin })) {
    console.log(JSON.stringify(await respond(library, JSON.parse(line)).catch(e => ({ error: String(e) }))))
  }
}

main()
