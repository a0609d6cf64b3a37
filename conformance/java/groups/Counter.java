import java.nio.file.Files;
import java.util.HashMap;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Future;
import org.apache.kafka.clients.consumer.Consumer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Produced;
import org.apache.kafka.streams.state.Stores;

/**
 * A Kafka Streams application with group.protocol=streams and exactly_once_v2, which counts the records of the topic NAME by the last
 * digit of their value. It has a repartition topic and a changelog topic, and writes every new count to NAME-counts.
 */
final class Counter {
    static final String STORE = "counts";

    final Cluster cluster;
    final String name;
    final Map<String, Long> sent = new ConcurrentHashMap<>(), counted = new HashMap<>();
    final Queue<String> violations = new ConcurrentLinkedQueue<>();
    final Consumer<String, String> output;

    Counter(Cluster cluster, String name, int partitions) throws Exception {
        this.cluster = cluster;
        this.name = name;
        cluster.configureGroup(name, "streams.num.standby.replicas=1");
        cluster.createTopic(name, partitions);
        cluster.createTopic(name + "-counts", 1);
        output = cluster.reader(name + "-counts");
    }

    /** Starts an instance. The port only identifies it: nothing listens on it or connects to it. */
    KafkaStreams start(int port) throws Exception {
        var builder = new StreamsBuilder();
        builder.stream(name, Consumed.with(Serdes.String(), Serdes.String()))
            .groupBy((key, value) -> keyOf(value), Grouped.with("digits", Serdes.String(), Serdes.String()))
            .count(Materialized.as(Stores.inMemoryKeyValueStore(STORE)))
            .toStream().mapValues(count -> count.toString()).to(name + "-counts", Produced.with(Serdes.String(), Serdes.String()));
        var instance = new KafkaStreams(builder.build(), cluster.config("application.id=" + name, "group.protocol=streams",
            "processing.guarantee=exactly_once_v2", "statestore.cache.max.bytes=0", "commit.interval.ms=500", "transaction.timeout.ms=600000",
            "application.server=127.0.0.1:" + port, "state.dir=" + Files.createTempDirectory(name)));
        instance.setUncaughtExceptionHandler(e -> {
            violations.add("a stream thread failed: " + e + ", caused by " + e.getCause());
            return StreamThreadExceptionResponse.SHUTDOWN_CLIENT;
        });
        instance.start();
        return instance;
    }

    static String keyOf(String value) {
        return value.substring(value.length() - 1);
    }

    Future<RecordMetadata> send(String value) {
        sent.merge(keyOf(value), 1L, Long::sum);
        return cluster.producer.send(new ProducerRecord<>(name, value, value), (metadata, e) -> {
            if (e != null) violations.add("producing " + value + " failed: " + e);
        });
    }

    /** Waits until the records sent so far are counted. Each key's committed counts must be 1, 2, 3 and so on. */
    void awaitCounts() throws Exception {
        var expected = Map.copyOf(sent);
        Cluster.eventually(() -> {
            for (var r : output.poll(Cluster.POLL)) {
                long next = counted.merge(r.key(), 1L, Long::sum);
                if (next != Long.parseLong(r.value()) || next > sent.get(r.key())) violations.add("count " + next + " of key " + r.key() + " is " + r.value());
            }
            if (violations.isEmpty()) expected.forEach((key, n) -> Cluster.require(counted.getOrDefault(key, 0L) >= n, "counted " + counted + " of " + expected));
        });
        Cluster.equal(null, violations.peek(), "violation");
    }
}
