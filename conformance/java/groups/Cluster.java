import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Properties;
import java.util.Set;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.GroupListing;
import org.apache.kafka.clients.admin.ListGroupsOptions;
import org.apache.kafka.clients.admin.ListShareGroupOffsetsSpec;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.SharePartitionOffsetInfo;
import org.apache.kafka.clients.admin.StreamsGroupDescription;
import org.apache.kafka.clients.consumer.Consumer;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.consumer.ShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.Producer;
import org.apache.kafka.common.GroupType;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** The clients of one cluster under test, and the assertions that all checks use. */
final class Cluster implements AutoCloseable {
    static final Duration POLL = Duration.ofMillis(200);
    static final Duration PATIENCE = Duration.ofSeconds(150);

    interface Step {
        void run() throws Exception;
    }

    final String address;
    final Admin admin;
    final Producer<String, String> producer;

    Cluster(String address) {
        this.address = address;
        admin = Admin.create(config());
        producer = producer("max.block.ms=600000", "delivery.timeout.ms=600000"); // outlasts any restart of a broker
    }

    /** Returns a client configuration with further entries, each given as KEY=VALUE. */
    Properties config(String... entries) {
        var config = new Properties();
        config.put("bootstrap.servers", address);
        config.put("enable.metrics.push", "false");
        for (String entry : entries) config.put(entry.split("=")[0], entry.split("=", 2)[1]);
        return config;
    }

    Producer<String, String> producer(String... entries) {
        return new KafkaProducer<>(config(entries), new StringSerializer(), new StringSerializer());
    }

    ShareConsumer<String, String> shareConsumer(String group, String topic, String... entries) {
        var config = config(entries);
        config.put("group.id", group);
        var consumer = new KafkaShareConsumer<>(config, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(topic));
        return consumer;
    }

    /** Returns a consumer without a group that reads the committed records of a topic from its beginning. */
    Consumer<String, String> reader(String topic) throws Exception {
        var config = config("isolation.level=read_committed", "auto.offset.reset=earliest", "allow.auto.create.topics=false");
        var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
        eventually(() -> require(!consumer.partitionsFor(topic).isEmpty(), "the topic " + topic + " does not exist"));
        consumer.assign(consumer.partitionsFor(topic).stream().map(p -> new TopicPartition(topic, p.partition())).toList());
        return consumer;
    }

    void createTopic(String name, int partitions) throws Exception {
        admin.createTopics(List.of(new NewTopic(name, partitions, (short) 1))).all().get();
    }

    /** Sets group configs, each given as KEY=VALUE, and waits until the broker reports them. */
    void configureGroup(String group, String... entries) throws Exception {
        var resource = new ConfigResource(ConfigResource.Type.GROUP, group);
        var changes = Arrays.stream(entries).map(e -> new AlterConfigOp(new ConfigEntry(e.split("=")[0], e.split("=")[1]), AlterConfigOp.OpType.SET)).toList();
        admin.incrementalAlterConfigs(Map.of(resource, changes)).all().get();
        for (var change : changes) eventually(() -> equal(change.configEntry().value(), configOf(resource, change.configEntry().name()), "group config"));
    }

    String configOf(ConfigResource resource, String key) throws Exception {
        return admin.describeConfigs(List.of(resource)).all().get().get(resource).get(key).value();
    }

    Map<TopicPartition, SharePartitionOffsetInfo> shareOffsets(String group) throws Exception {
        return admin.listShareGroupOffsets(Map.of(group, new ListShareGroupOffsetsSpec())).partitionsToOffsetInfo(group).get();
    }

    /** Waits until each partition of a share group has this lag. */
    void awaitLag(String group, long lag) throws Exception {
        eventually(() -> equal(List.of(Optional.of(lag)), shareOffsets(group).values().stream().map(o -> o == null ? null : o.lag()).distinct().toList(), "lag"));
    }

    StreamsGroupDescription streamsGroup(String group) throws Exception {
        return admin.describeStreamsGroups(List.of(group)).all().get().get(group);
    }

    List<String> groups(GroupType type) throws Exception {
        return admin.listGroups(new ListGroupsOptions().withTypes(Set.of(type))).all().get().stream().map(GroupListing::groupId).toList();
    }

    @Override
    public void close() {
        producer.close(Duration.ZERO);
        admin.close(Duration.ZERO);
    }

    static void require(boolean condition, String otherwise) {
        if (!condition) throw new AssertionError(otherwise);
    }

    static void equal(Object expected, Object actual, String what) {
        require(Objects.equals(expected, actual), what + ": expected " + expected + ", got " + actual);
    }

    static void fails(Class<? extends Exception> expected, Future<?> call) throws InterruptedException {
        try {
            call.get();
        } catch (ExecutionException e) {
            equal(expected, e.getCause().getClass(), "exception");
            return;
        }
        throw new AssertionError("expected " + expected.getSimpleName() + ", but the call succeeded");
    }

    /** Repeats a step until its assertions hold and its admin calls succeed. After PATIENCE it throws the last failure. */
    static void eventually(Step step) throws Exception {
        for (long end = System.nanoTime() + PATIENCE.toNanos(); ; Thread.sleep(POLL.toMillis())) {
            try {
                step.run();
                return;
            } catch (AssertionError | ExecutionException e) {
                if (System.nanoTime() > end) throw e;
            }
        }
    }

    /** Runs a step, prints the line "ok NAME" or "FAIL NAME", and returns whether the step succeeded. */
    static boolean report(String name, Step step) {
        try {
            step.run();
            System.out.println("ok   " + name);
            return true;
        } catch (Exception | AssertionError e) {
            e.printStackTrace();
            System.out.println("FAIL " + name + ": " + String.valueOf(e).replace('\n', ' '));
            return false;
        }
    }
}
