package com.example;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.github.gregorkafka.GregorCluster;
import io.github.gregorkafka.GregorExtension;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;

class OrdersTest {
    @RegisterExtension
    final GregorExtension gregor = GregorExtension.of(GregorCluster.builder().topic("orders"));

    @Test
    void deliversAnOrder() throws Exception {
        Map<String, Object> config = Map.of(
                "bootstrap.servers", gregor.cluster().bootstrapServers(),
                "group.id", "test",
                "auto.offset.reset", "earliest");
        try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
             var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            producer.send(new ProducerRecord<>("orders", "one book")).get();
            consumer.subscribe(List.of("orders"));
            assertEquals("one book", consumer.poll(Duration.ofMinutes(1)).iterator().next().value());
        }
    }
}
