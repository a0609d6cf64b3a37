import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.github.gregorkafka.GregorCluster;
import io.github.gregorkafka.GregorException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.stream.Stream;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.junit.jupiter.api.function.Executable;

/** Assertions and clients that the tests share. */
final class Support {
    private Support() {
    }

    static void assertContains(String expected, String text) {
        assertTrue(text.contains(expected), () -> "want \"" + expected + "\" in: " + text);
    }

    static void assertError(String expected, Executable call) {
        assertContains(expected, assertThrows(GregorException.class, call).getMessage());
    }

    static void await(Object expected, Callable<Object> actual) throws Exception {
        for (int i = 0; i < 1200 && !expected.equals(actual.call()); i++) {
            Thread.sleep(50);
        }
        assertEquals(expected, actual.call());
    }

    /** Checks that a cluster has ended. The suite gives these tests their own TMPDIR. */
    static void assertNoClusters() throws Exception {
        assertEquals(List.of(), ProcessHandle.current().descendants().toList());
        assertEquals(List.of(), list(Path.of(System.getenv("TMPDIR"))));
    }

    static List<String> list(Path directory) {
        return Stream.of(directory.toFile().list()).sorted().toList();
    }

    static Map<String, Object> config(GregorCluster cluster) {
        return Map.of("bootstrap.servers", cluster.bootstrapServers(), "auto.offset.reset", "earliest", "fetch.max.wait.ms", 10);
    }

    static void write(GregorCluster cluster, String value) throws Exception {
        try (var producer = new KafkaProducer<>(config(cluster), new StringSerializer(), new StringSerializer())) {
            producer.send(new ProducerRecord<>("orders", 0, "key", value)).get();
        }
    }

    static String readFirst(GregorCluster cluster) {
        try (var consumer = new KafkaConsumer<>(config(cluster), new StringDeserializer(), new StringDeserializer())) {
            consumer.assign(List.of(new TopicPartition("orders", 0)));
            return consumer.poll(Duration.ofMinutes(1)).iterator().next().value();
        }
    }
}
