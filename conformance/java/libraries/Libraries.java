import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** The Java clients of the suite libraries. conformance/libraries/clients.go describes the commands and the reports. */
public class Libraries {
    static final int PARTITIONS = 3;
    static final int INTERVAL_MS = 300;
    static volatile boolean paused;

    final String role;
    final String name;
    final List<String> topics;
    final Map<String, Object> settings = new HashMap<>();
    int sequence;

    Libraries(String brokers, String role, String name, String topics) {
        this.role = role;
        this.name = name;
        this.topics = List.of(topics.split(","));
        settings.put("bootstrap.servers", brokers);
        settings.put("client.id", name);
        if (System.getenv("SCRAM_USER") != null) {
            settings.put("security.protocol", "SASL_PLAINTEXT");
            settings.put("sasl.mechanism", "SCRAM-SHA-256");
            settings.put("sasl.jaas.config", "org.apache.kafka.common.security.scram.ScramLoginModule required "
                + "username=%s password=%s;".formatted(System.getenv("SCRAM_USER"), System.getenv("SCRAM_PASSWORD")));
        }
        switch (role) {
            case "transact" -> settings.put("transactional.id", name);
            case "rack" -> settings.put("client.rack", "rack3");
            case "committed" -> settings.put("isolation.level", "read_committed");
            default -> { } // a producer is idempotent by default
        }
    }

    public static void main(String[] args) throws Exception {
        var input = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = input.readLine()) != null; ) {
            String[] words = line.split(" ");
            if (words.length == 1) {
                paused = words[0].equals("pause");
            } else {
                new Thread(new Libraries(args[0], words[0], words[1], words[2])::supervise).start();
            }
        }
        Runtime.getRuntime().halt(0);
    }

    void supervise() {
        while (true) {
            try {
                if (List.of("consume", "rack", "committed", "latest").contains(role)) {
                    consume();
                } else {
                    produce();
                }
            } catch (RuntimeException error) {
                report("crashed", error);
            }
            sleep(1000);
        }
    }

    void report(String event, Object details) {
        System.out.println(event + " " + name + " " + details.toString().replace('\n', ' '));
    }

    static void sleep(int milliseconds) {
        try {
            Thread.sleep(milliseconds);
        } catch (InterruptedException error) {
            throw new IllegalStateException(error);
        }
    }

    String nextValue() {
        for (sleep(INTERVAL_MS); paused; sleep(INTERVAL_MS)) {
            report("paused", "");
        }
        return name + ":" + ++sequence;
    }

    void produce() {
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            if (role.equals("transact")) {
                producer.initTransactions();
                while (true) {
                    transact(producer, nextValue());
                }
            }
            while (true) {
                String value = nextValue();
                try {
                    send(producer, sequence % PARTITIONS, value);
                    report("acked", value);
                } catch (KafkaException error) {
                    report("failed", error);
                }
            }
        }
    }

    void send(KafkaProducer<String, String> producer, int partition, String value) {
        try {
            producer.send(new ProducerRecord<>(topics.get(0), partition, null, value)).get();
        } catch (ExecutionException | InterruptedException error) {
            throw new KafkaException(error);
        }
    }

    void transact(KafkaProducer<String, String> producer, String value) {
        producer.beginTransaction();
        try {
            for (int partition = 0; partition < PARTITIONS; partition++) {
                send(producer, partition, value);
            }
            if (sequence % 2 == 0) {
                report("committing", value);
                producer.commitTransaction();
                report("acked", value);
                return;
            }
        } catch (KafkaException error) {
            report("failed", error);
        }
        producer.abortTransaction();
    }

    void consume() {
        settings.put("group.id", name);
        settings.put("auto.offset.reset", role.equals("latest") ? "latest" : "earliest");
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(topics);
            while (true) {
                for (var record : consumer.poll(Duration.ofSeconds(1))) {
                    report("read", record.topic() + " " + record.partition() + " " + record.offset() + " " + record.value());
                }
            }
        }
    }
}
