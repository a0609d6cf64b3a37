import java.nio.file.Files;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Scanner;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeoutException;
import java.util.stream.IntStream;
import org.apache.kafka.clients.consumer.Consumer;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.Producer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StoreQueryParameters;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.Topology;
import org.apache.kafka.streams.errors.InvalidStateStoreException;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.state.QueryableStoreTypes;
import org.apache.kafka.streams.state.Stores;

/**
 * Two applications that process the numbers in the topic "orders". A Kafka Streams application with exactly_once_v2 repartitions them, adds
 * them to a state store, and writes them to "counted". A lagging plain consumer writes them to "invoices". The store has lists of
 * numbers instead of totals, so that a repeated order cannot hide a missing one.
 *
 * <p>Each line of the standard input is a command, whose response is "ok" or an error:
 *
 * <pre>
 * start BROKER               writes orders and runs the applications
 * stop                       ends that
 * exactly-once BROKER TIME   resumes the applications on a restore, which must have all orders from before TIME, and checks the results
 * at-least-once BROKER TIME  does the same, but lets the Streams application repeat orders
 * </pre>
 */
final class Applications implements AutoCloseable {
    static final int PARTITIONS = 3, KEYS = 20, ORDERS_PER_KEY = 25, FIRST_NEW_ORDER = 1_000_000;
    static final Duration POLL = Duration.ofMillis(100), LAG = Duration.ofSeconds(2), TIMEOUT = Duration.ofMinutes(3);
    static final String STORE = "counts";
    static Applications original;

    final String broker;
    final Producer<String, String> producer;
    final KafkaStreams streams;
    final ExecutorService threads = Executors.newCachedThreadPool();
    final List<Future<Void>> tasks = new ArrayList<>();
    final Map<String, Instant> acknowledged = new ConcurrentHashMap<>();
    volatile boolean closed;

    public static void main(String[] args) {
        serve(words -> {
            switch (words[0]) {
                case "start" -> {
                    original = new Applications(words[1], LAG);
                    original.tasks.add(original.threads.submit(original::writeOrders));
                }
                case "stop" -> original.close();
                case "exactly-once", "at-least-once" -> {
                    try (var restored = new Applications(words[1], Duration.ZERO)) {
                        restored.audit(original.ordersBefore(Instant.parse(words[2])), words[0].equals("exactly-once"));
                    }
                }
                default -> throw new IllegalArgumentException("unknown command " + words[0]);
            }
        });
    }

    interface Commands {
        void run(String[] words) throws Exception;
    }

    static void serve(Commands commands) {
        for (var input = new Scanner(System.in); input.hasNextLine(); ) {
            try {
                commands.run(input.nextLine().split(" "));
                System.out.println("ok");
            } catch (Exception e) {
                e.printStackTrace();
                System.out.println(e.toString().replace('\n', ' '));
            }
        }
        System.exit(0);
    }

    Applications(String broker, Duration lag, String... streamsSettings) throws Exception {
        this.broker = broker;
        producer = new KafkaProducer<>(config(), new StringSerializer(), new StringSerializer());
        var config = config("application.id=counter", "processing.guarantee=exactly_once_v2",
            "default.key.serde=" + Serdes.StringSerde.class.getName(), "default.value.serde=" + Serdes.StringSerde.class.getName(),
            "statestore.cache.max.bytes=0", "commit.interval.ms=200", "repartition.purge.interval.ms=5000", "transaction.timeout.ms=600000",
            "state.dir=" + Files.createTempDirectory("counter"));
        config.putAll(config(streamsSettings));
        streams = new KafkaStreams(topology(), config);
        streams.start();
        tasks.add(threads.submit(() -> writeInvoices(lag)));
    }

    static Topology topology() {
        var compaction = Map.of("segment.ms", "500", "min.cleanable.dirty.ratio", "0.01", "min.compaction.lag.ms", "2000");
        var builder = new StreamsBuilder();
        builder.<String, String>stream("orders")
            .groupBy((key, order) -> keyOf(Integer.parseInt(order)))
            .reduce((list, order) -> order + " " + list, Materialized.<String, String>as(Stores.inMemoryKeyValueStore(STORE)).withLoggingEnabled(compaction))
            .toStream().mapValues(list -> list.split(" ")[0]).to("counted");
        return builder.build();
    }

    /** Uses KEYS keys at a time, and replaces them when they are full. */
    static String keyOf(int order) {
        return order / (KEYS * ORDERS_PER_KEY) + "/" + order % KEYS;
    }

    Properties config(String... settings) {
        var config = new Properties();
        config.put("bootstrap.servers", broker);
        config.put("fetch.max.wait.ms", "100");
        for (var setting : settings) {
            var pair = setting.split("=", 2);
            config.put(pair[0], pair[1]);
        }
        return config;
    }

    Consumer<String, String> consumer(String... settings) {
        var config = config(settings);
        config.putAll(Map.of("auto.offset.reset", "earliest", "enable.auto.commit", "false", "isolation.level", "read_committed"));
        return new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
    }

    static ProducerRecord<String, String> recordOf(int order) {
        return new ProducerRecord<>("orders", order % PARTITIONS, null, String.valueOf(order));
    }

    void forward(ConsumerRecords<String, String> orders, String topic) throws Exception {
        var sent = new ArrayList<Future<RecordMetadata>>();
        for (var r : orders) sent.add(producer.send(new ProducerRecord<>(topic, r.partition(), null, r.value())));
        for (var result : sent) result.get();
    }

    Void writeOrders() throws Exception {
        for (int order = 0; !closed; order++) {
            producer.send(recordOf(order)).get();
            acknowledged.put(String.valueOf(order), Instant.now());
            Thread.sleep(15);
        }
        return null;
    }

    List<String> ordersBefore(Instant time) {
        return acknowledged.keySet().stream().filter(order -> acknowledged.get(order).isBefore(time)).toList();
    }

    Void writeInvoices(Duration lag) throws Exception {
        try (var consumer = consumer("group.id=billing")) {
            consumer.subscribe(List.of("orders"));
            while (!closed) {
                var orders = consumer.poll(POLL);
                if (orders.isEmpty()) continue;
                Thread.sleep(lag.toMillis());
                forward(orders, "invoices");
                consumer.commitSync();
            }
        }
        return null;
    }

    /** Sends a new order from each partition to each key. When their results have arrived, all restored orders have been processed. */
    void audit(List<String> required, boolean exact) throws Exception {
        var last = new ArrayList<String>();
        for (int order = FIRST_NEW_ORDER; last.size() < PARTITIONS * KEYS; order++) {
            producer.send(recordOf(order));
            last.add(String.valueOf(order));
        }
        var orders = readUntil("orders", last);
        var problems = new ArrayList<String>();
        if (required.isEmpty()) problems.add("no order was written before the time");
        problems.addAll(compare("topic orders", orders, required, false));
        problems.addAll(compare("topic invoices", readUntil("invoices", last), orders, false));
        problems.addAll(compare("topic counted", readUntil("counted", last), orders, exact));
        problems.addAll(compare("the store", readStore(), orders, exact));
        if (!problems.isEmpty()) throw new IllegalStateException(String.join("; ", problems));
    }

    static List<String> compare(String name, List<String> got, List<String> want, boolean exact) {
        List<String> surplus = new ArrayList<>(got), missing = new ArrayList<>(), problems = new ArrayList<>();
        for (var order : want) {
            if (!surplus.remove(order)) missing.add(order);
        }
        System.err.printf("%s: %d orders wanted, %d missing, %d more%n", name, want.size(), missing.size(), surplus.size());
        if (!missing.isEmpty()) problems.add(name + " lacks order " + missing.get(0));
        if (exact && !surplus.isEmpty()) problems.add(name + " has order " + surplus.get(0) + " too often");
        return problems;
    }

    List<String> readUntil(String topic, List<String> last) throws Exception {
        var values = new ArrayList<String>();
        try (var consumer = consumer()) {
            consumer.assign(IntStream.range(0, PARTITIONS).mapToObj(p -> new TopicPartition(topic, p)).toList());
            for (var deadline = Instant.now().plus(TIMEOUT); !new HashSet<>(values).containsAll(last); ) {
                for (var task : tasks) {
                    if (task.isDone()) task.get();
                }
                if (Instant.now().isAfter(deadline) || streams.state() == KafkaStreams.State.ERROR) {
                    throw new TimeoutException("the new orders have not reached topic " + topic + ", and Streams is in state " + streams.state());
                }
                consumer.poll(POLL).forEach(r -> values.add(r.value()));
            }
        }
        return values;
    }

    List<String> readStore() throws Exception {
        var query = StoreQueryParameters.fromNameAndType(STORE, QueryableStoreTypes.<String, String>keyValueStore());
        for (var deadline = Instant.now().plus(TIMEOUT); ; Thread.sleep(POLL.toMillis())) {
            try (var entries = streams.store(query).all()) {
                var orders = new ArrayList<String>();
                entries.forEachRemaining(entry -> orders.addAll(List.of(entry.value.split(" "))));
                return orders;
            } catch (InvalidStateStoreException rebalancing) {
                if (Instant.now().isAfter(deadline)) throw rebalancing;
            }
        }
    }

    /** Stops the applications, and throws an exception if one of them has failed. */
    @Override
    public void close() throws ExecutionException {
        closed = true;
        threads.shutdown();
        try (producer; streams) {
            for (var task : tasks) task.get();
            if (!streams.state().isRunningOrRebalancing()) throw new IllegalStateException("Streams is in state " + streams.state());
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new ExecutionException(e);
        }
    }
}
