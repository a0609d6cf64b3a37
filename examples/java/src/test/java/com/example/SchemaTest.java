package com.example;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.github.gregorkafka.GregorCluster;
import io.github.gregorkafka.GregorExtension;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.client.CachedSchemaRegistryClient;
import org.apache.flink.avro.shaded.org.apache.avro.Schema;
import org.apache.flink.avro.shaded.org.apache.avro.SchemaBuilder;
import org.apache.flink.avro.shaded.org.apache.avro.generic.GenericDatumReader;
import org.apache.flink.avro.shaded.org.apache.avro.generic.GenericDatumWriter;
import org.apache.flink.avro.shaded.org.apache.avro.generic.GenericRecordBuilder;
import org.apache.flink.avro.shaded.org.apache.avro.io.DecoderFactory;
import org.apache.flink.avro.shaded.org.apache.avro.io.EncoderFactory;
import org.apache.flink.formats.avro.registry.confluent.ConfluentSchemaRegistryCoder;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Uses Flink's Avro format. With Confluent's KafkaAvroSerializer, set schema.registry.url to registryUrl() instead. */
class SchemaTest {
    private static final Schema ORDER = SchemaBuilder.record("Order").fields().requiredString("item").endRecord();

    @RegisterExtension
    final GregorExtension gregor = GregorExtension.of(GregorCluster.builder().topic("orders").registry(true));

    @Test
    void deliversAnAvroOrder() throws Exception {
        var order = new GenericRecordBuilder(ORDER).set("item", "book").build();
        Map<String, Object> config = Map.of(
                "bootstrap.servers", gregor.cluster().bootstrapServers(),
                "group.id", "test",
                "auto.offset.reset", "earliest");
        try (var producer = new KafkaProducer<>(config, new ByteArraySerializer(), new ByteArraySerializer());
             var consumer = new KafkaConsumer<>(config, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            producer.send(new ProducerRecord<>("orders", serialize(order))).get();
            consumer.subscribe(List.of("orders"));
            assertEquals(order, deserialize(consumer.poll(Duration.ofMinutes(1)).iterator().next().value()));
        }
    }

    private byte[] serialize(Object order) throws IOException {
        var out = new ByteArrayOutputStream();
        newCoder().writeSchema(ORDER, out);
        new GenericDatumWriter<>(ORDER).write(order, EncoderFactory.get().directBinaryEncoder(out, null));
        return out.toByteArray();
    }

    private Object deserialize(byte[] value) throws IOException {
        var in = new ByteArrayInputStream(value);
        Schema schema = newCoder().readSchema(in);
        return new GenericDatumReader<>(schema).read(null, DecoderFactory.get().binaryDecoder(in, null));
    }

    private ConfluentSchemaRegistryCoder newCoder() {
        var client = new CachedSchemaRegistryClient(gregor.cluster().registryUrl(), 10);
        return new ConfluentSchemaRegistryCoder("orders-value", client);
    }
}
