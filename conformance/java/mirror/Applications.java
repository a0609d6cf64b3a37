import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.file.Files;
import java.time.Duration;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Produced;
import org.apache.kafka.streams.state.Stores;

/**
 * Runs a consumer group and a Streams application for conformance/mirror, in one JVM. Each line of the input is a command: "consume
 * ADDRESS", "stop-consuming", "count ADDRESS" or "stop-counting". The output has a line "done" for each command, and the value of each
 * record that the group consumes. Any failure ends the process.
 */
public final class Applications {
    static volatile boolean consuming;

    public static void main(String[] args) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, e) -> fail(e));
        var commands = new BufferedReader(new InputStreamReader(System.in));
        Thread consumer = null;
        KafkaStreams counter = null;
        for (String line; (line = commands.readLine()) != null; System.out.println("done")) {
            String[] words = line.split(" ");
            switch (words[0]) {
                case "consume" -> {
                    consuming = true;
                    consumer = new Thread(() -> consume(words[1]));
                    consumer.start();
                }
                case "stop-consuming" -> {
                    consuming = false;
                    consumer.join();
                }
                case "count" -> counter = count(words[1]);
                case "stop-counting" -> counter.close();
                default -> throw new IllegalArgumentException(line);
            }
        }
        Runtime.getRuntime().halt(0);
    }

    static void fail(Throwable e) {
        e.printStackTrace();
        Runtime.getRuntime().halt(1);
    }

    static Properties config(String address, String... entries) {
        var config = new Properties();
        config.put("bootstrap.servers", address);
        config.put("enable.metrics.push", "false");
        for (String entry : entries) config.put(entry.split("=")[0], entry.split("=", 2)[1]);
        return config;
    }

    static void consume(String address) {
        var config = config(address, "group.id=java", "isolation.level=read_committed", "auto.offset.reset=earliest", "auto.commit.interval.ms=500");
        try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of("orders"));
            while (consuming) consumer.poll(Duration.ofMillis(100)).forEach(record -> System.out.println(record.value()));
        }
    }

    /**
     * Counts the orders by the last digit of their value, and writes every new count to the topic "counts". Each instance starts without
     * local state, so it restores the counts from the changelog topic.
     */
    static KafkaStreams count(String address) throws IOException {
        var builder = new StreamsBuilder();
        builder.stream("orders", Consumed.with(Serdes.String(), Serdes.String()))
            .groupBy((key, value) -> value.substring(value.length() - 1), Grouped.with("digits", Serdes.String(), Serdes.String()))
            .count(Materialized.as(Stores.inMemoryKeyValueStore("counts")))
            .toStream().mapValues(count -> count.toString()).to("counts", Produced.with(Serdes.String(), Serdes.String()));
        var instance = new KafkaStreams(builder.build(), config(address, "application.id=counter", "processing.guarantee=exactly_once_v2",
            "statestore.cache.max.bytes=0", "commit.interval.ms=300", "repartition.purge.interval.ms=1000", "transaction.timeout.ms=600000",
            "state.dir=" + Files.createTempDirectory("counter")));
        instance.setUncaughtExceptionHandler(e -> {
            fail(e);
            return null;
        });
        instance.start();
        return instance;
    }
}
