import java.io.BufferedOutputStream;
import java.io.BufferedReader;
import java.io.FileDescriptor;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Kafka's Java producer or consumer with default settings. See program in programs.go for the interface. */
public class Load {
    static final PrintStream OUT = new PrintStream(new BufferedOutputStream(new FileOutputStream(FileDescriptor.out), 1 << 16));
    static final Map<String, KafkaProducer<String, String>> PRODUCERS = new HashMap<>();
    static final Map<String, Object> CONFIG = new HashMap<>();

    public static void main(String[] args) throws IOException {
        Thread.setDefaultUncaughtExceptionHandler((thread, e) -> {
            e.printStackTrace();
            Runtime.getRuntime().halt(1);
        });
        Executors.newSingleThreadScheduledExecutor().scheduleWithFixedDelay(OUT::flush, 10, 10, TimeUnit.MILLISECONDS);
        CONFIG.put("bootstrap.servers", args[0]);
        if (!args[1].isEmpty()) {
            CONFIG.putAll(Map.of("security.protocol", "SSL", "ssl.truststore.type", "PEM", "ssl.truststore.location", args[1]));
        }
        for (int i = 3; i < args.length; i++) {
            CONFIG.put(args[i].split("=")[0], args[i].split("=")[1]);
        }
        List<String> events = Files.readAllLines(Path.of(args[2]));
        var producing = Executors.newSingleThreadExecutor();
        new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8)).lines().map(line -> line.split(" ")).forEach(words -> {
            if (words[0].equals("consume")) {
                new Thread(() -> consume(words[1], words[2].split(","))).start();
            } else {
                producing.execute(() -> produce(words[1], Integer.parseInt(words[2]), Long.parseLong(words[3]), Long.parseLong(words[4]), words[5].split(","), events));
            }
        });
        Runtime.getRuntime().halt(0);
    }

    static long micros() {
        return ChronoUnit.MICROS.between(Instant.EPOCH, Instant.now());
    }

    static KafkaProducer<String, String> newProducer(String codec) {
        var config = new HashMap<>(CONFIG);
        if (!codec.equals("default")) {
            config.put("compression.type", codec);
        }
        return new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
    }

    static void produce(String topic, int partitions, long rate, long count, String[] codecs, List<String> events) {
        for (String codec : codecs) {
            PRODUCERS.computeIfAbsent(codec, Load::newProducer).partitionsFor(topic);
        }
        long began = micros();
        for (long i = 0; i < count; i++) {
            long due = rate > 0 ? began + i * 1_000_000 / rate : micros();
            while (micros() < due) {
                LockSupport.parkNanos(1000 * (due - micros()));
            }
            String value = "{\"due\":" + due + "," + events.get((int) (i % events.size()));
            Integer partition = partitions > 0 ? Integer.valueOf((int) (i % partitions)) : null;
            PRODUCERS.get(codecs[(int) (i % codecs.length)]).send(new ProducerRecord<>(topic, partition, null, value), (written, e) -> {
                if (e == null) {
                    OUT.println("produced " + topic + " " + written.partition() + " " + (micros() - due));
                } else {
                    OUT.println("error " + e);
                }
            });
        }
    }

    static void consume(String group, String[] topics) {
        var config = new HashMap<>(CONFIG);
        config.put("group.id", group);
        try (var consumer = new KafkaConsumer<>(config, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            consumer.subscribe(List.of(topics));
            while (true) {
                for (var record : consumer.poll(Duration.ofMillis(100))) {
                    long due = Long.parseLong(new String(record.value(), 7, 16, StandardCharsets.US_ASCII));
                    OUT.println("consumed " + record.topic() + " " + record.partition() + " " + (micros() - due));
                }
            }
        }
    }
}
