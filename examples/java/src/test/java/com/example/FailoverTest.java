package com.example;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.github.gregorkafka.GregorCluster;
import io.github.gregorkafka.GregorExtension;
import io.github.gregorkafka.GregorTopic;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

class FailoverTest {
    @RegisterExtension
    final GregorExtension gregor = GregorExtension.of(GregorCluster.builder()
            .nodes(3)
            .topic(GregorTopic.named("orders").partitions(1).replicas(3).config("min.insync.replicas", 2)));

    @Test
    @Timeout(180)
    void keepsOrdersWhenTheLeaderCrashes() throws Exception {
        Map<String, Object> config = Map.of(
                "bootstrap.servers", gregor.cluster().bootstrapServers(),
                "group.id", "test",
                "auto.offset.reset", "earliest");
        try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
             var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            producer.send(new ProducerRecord<>("orders", "before")).get();
            int leader = producer.partitionsFor("orders").get(0).leader().id();
            gregor.cluster().node(leader).kill();
            producer.send(new ProducerRecord<>("orders", "after")).get();

            consumer.subscribe(List.of("orders"));
            List<String> orders = new ArrayList<>();
            while (orders.size() < 2) {
                consumer.poll(Duration.ofSeconds(1)).forEach(order -> orders.add(order.value()));
            }
            assertEquals(List.of("before", "after"), orders);
        }
    }
}
