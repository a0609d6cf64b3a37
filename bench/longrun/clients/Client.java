import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.time.LocalTime;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Supplier;
import java.util.zip.CRC32;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** Kafka's Java clients for the long run. See program in clients.go for the interface. */
public class Client {
    static final Map<String, Object> CONFIG = new HashMap<>();
    static final AtomicInteger MEMBER = new AtomicInteger(); // the number of the consumer that is meant to run
    static String name;
    static KafkaProducer<byte[], byte[]> transactional;

    public static void main(String[] args) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, e) -> {
            e.printStackTrace();
            Runtime.getRuntime().halt(1);
        });
        name = args[4];
        CONFIG.putAll(Map.of("bootstrap.servers", args[0], "security.protocol", "SASL_SSL", "ssl.truststore.type", "PEM",
            "ssl.truststore.location", args[1], "sasl.mechanism", "SCRAM-SHA-512", "sasl.jaas.config",
            "org.apache.kafka.common.security.scram.ScramLoginModule required username=\"%s\" password=\"%s\";".formatted(args[2], args[3])));
        var producer = producer(Map.of("delivery.timeout.ms", Integer.MAX_VALUE, "max.block.ms", Integer.MAX_VALUE, "compression.type", "gzip"));
        var sending = Executors.newSingleThreadExecutor();
        var transacting = Executors.newSingleThreadExecutor();
        var consuming = Executors.newSingleThreadExecutor();
        var staged = new ArrayList<ProducerRecord<byte[], byte[]>>();
        var commands = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        System.out.println("ready");
        for (String line = commands.readLine(); line != null; line = commands.readLine()) {
            String[] words = line.split(" ");
            switch (words[0]) {
                case "send" -> sending.execute(() -> producer.send(record(words), (written, e) -> System.out.println(
                    e == null ? "acked " + words[1] + " " + words[2] + " " + written.offset() + " " + words[3] : "rejected " + e)));
                case "stage" -> staged.add(record(words));
                case "end" -> {
                    var records = List.copyOf(staged);
                    staged.clear();
                    transacting.execute(() -> System.out.println("ended " + transact(records, words[1])));
                }
                case "consume" -> {
                    int member = MEMBER.incrementAndGet();
                    consuming.execute(() -> consume(member, List.of(args[5].split(","))));
                }
                case "share" -> new Thread(() -> share(args[6], words[1])).start();
                default -> throw new IllegalArgumentException(line);
            }
        }
        Runtime.getRuntime().halt(0);
    }

    static Map<String, Object> config(Map<String, Object> more) {
        var config = new HashMap<>(CONFIG);
        config.putAll(more);
        return config;
    }

    static KafkaProducer<byte[], byte[]> producer(Map<String, Object> more) {
        return new KafkaProducer<>(config(more), new ByteArraySerializer(), new ByteArraySerializer());
    }

    static ProducerRecord<byte[], byte[]> record(String[] words) {
        var record = new ProducerRecord<>(words[1], Integer.valueOf(words[2]), words[4].getBytes(StandardCharsets.UTF_8), HexFormat.of().parseHex(words[5]));
        record.headers().add("seq", words[3].getBytes(StandardCharsets.UTF_8));
        return record;
    }

    static String transact(List<ProducerRecord<byte[], byte[]>> records, String plan) {
        String outcome = "aborted";
        try {
            if (transactional == null) {
                transactional = producer(Map.of("transactional.id", name));
                transactional.initTransactions();
            }
            transactional.beginTransaction();
            for (var sent : records.stream().map(transactional::send).toList()) {
                sent.get();
            }
            if (plan.equals("committed")) {
                outcome = "unresolved";
                transactional.commitTransaction();
            } else {
                transactional.abortTransaction();
            }
            return plan;
        } catch (KafkaException | IllegalStateException | ExecutionException | InterruptedException e) {
            System.err.println(LocalTime.now() + " transaction: " + e);
            transactional.close(Duration.ZERO);
            transactional = null;
            return outcome;
        }
    }

    static void consume(int member, List<String> topics) {
        var config = config(Map.of("group.id", name, "group.protocol", "consumer", "isolation.level", "read_committed", "auto.offset.reset", "earliest"));
        try (var consumer = new KafkaConsumer<>(config, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            consumer.subscribe(topics, new ConsumerRebalanceListener() {
                @Override
                public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
                    partitions.forEach(p -> System.out.println("assigned " + p.topic() + " " + p.partition()));
                }

                @Override
                public void onPartitionsRevoked(Collection<TopicPartition> partitions) {}
            });
            while (MEMBER.get() == member) {
                report("read", () -> consumer.poll(Duration.ofMillis(500)));
            }
        } catch (KafkaException e) {
            System.err.println(LocalTime.now() + " closing the consumer: " + e);
        }
    }

    static void share(String group, String topic) {
        try (var consumer = new KafkaShareConsumer<>(config(Map.of("group.id", group)), new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            consumer.subscribe(List.of(topic));
            while (true) {
                report("shared", () -> consumer.poll(Duration.ofMillis(500)));
            }
        }
    }

    static void report(String event, Supplier<ConsumerRecords<byte[], byte[]>> poll) {
        try {
            for (var record : poll.get()) {
                var header = record.headers().lastHeader("seq");
                var crc = new CRC32();
                crc.update(record.value());
                System.out.println(event + " " + record.topic() + " " + record.partition() + " " + record.offset() + " "
                    + (header == null ? "-1" : new String(header.value(), StandardCharsets.UTF_8)) + " " + crc.getValue());
            }
        } catch (KafkaException e) {
            System.err.println(LocalTime.now() + " consumer: " + e);
        }
    }
}
