import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** Kafka's Java producer and consumer with default settings. See runProgram in outageclients.go for the interface. */
public class Outage {
    public static void main(String[] args) throws IOException {
        String servers = args[0], own = args[1], source = args[2];
        int partitions = Integer.parseInt(args[3]), intervalMs = Integer.parseInt(args[4]);
        Thread.setDefaultUncaughtExceptionHandler((thread, e) -> {
            e.printStackTrace();
            Runtime.getRuntime().halt(1);
        });
        new Thread(() -> produce(servers, own, partitions, intervalMs)).start();
        new Thread(() -> consume(servers, own, source)).start();
        System.in.readAllBytes();
        Runtime.getRuntime().halt(0);
    }

    static void produce(String servers, String topic, int partitions, int intervalMs) {
        var serializer = new ByteArraySerializer();
        try (var producer = new KafkaProducer<>(Map.<String, Object>of("bootstrap.servers", servers), serializer, serializer)) {
            while (true) {
                for (int p = 0; p < partitions; p++) {
                    producer.send(new ProducerRecord<>(topic, p, null, new byte[100]), (written, e) -> {
                        if (e == null) {
                            System.out.println("producer " + written.partition());
                        } else {
                            System.err.println("Java producer: " + e);
                        }
                    });
                }
                Thread.sleep(intervalMs);
            }
        } catch (InterruptedException e) {
            throw new IllegalStateException(e);
        }
    }

    static void consume(String servers, String group, String topic) {
        var deserializer = new ByteArrayDeserializer();
        Map<String, Object> config = Map.of("bootstrap.servers", servers, "group.id", group);
        try (var consumer = new KafkaConsumer<>(config, deserializer, deserializer)) {
            consumer.subscribe(List.of(topic));
            while (true) {
                for (var partition : consumer.poll(Duration.ofMillis(100)).partitions()) {
                    System.out.println("consumer " + partition.partition());
                }
            }
        }
    }
}
