import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import org.apache.kafka.clients.admin.ListTopicsOptions;
import org.apache.kafka.clients.admin.NewPartitionReassignment;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ShareConsumer;
import org.apache.kafka.common.ElectionType;
import org.apache.kafka.common.GroupState;
import org.apache.kafka.common.Node;
import org.apache.kafka.common.TopicPartition;

/**
 * Live ADDRESS keeps a share group and a streams group under load while their brokers are replaced. It reads commands, and responds to
 * each with a line that starts with "ok" or "FAIL":
 *
 * <pre>
 * verify               all records so far are processed, and no acknowledged record has returned
 * lead GROUP SHARE DATA  brokers 1 and 2 replicate all topics; the given ones lead the offsets topic, the share state topic and the rest
 * finish               the load stops, and the share group has no lag
 * </pre>
 */
public class Live {
    static final String TOPIC = "live", SHARE_GROUP = "live-workers";
    static final int PARTITIONS = 2, WORKERS = 4;

    final Cluster cluster;
    final Counter counter;
    final AtomicInteger produced = new AtomicInteger();
    final Set<String> processed = ConcurrentHashMap.newKeySet();
    final Map<String, Long> acknowledgedAt = new ConcurrentHashMap<>();
    final ScheduledExecutorService load = Executors.newSingleThreadScheduledExecutor();
    final AtomicReference<Hold> hold = new AtomicReference<>(new Hold());
    final Map<String, Integer> epochs = new HashMap<>();

    /**
     * A Hold makes one worker keep one record unacknowledged from one verification to the next. The share partition then has acknowledged
     * records after its start offset, which only its state batches remember.
     */
    record Hold(AtomicBoolean wanted, CompletableFuture<String> value, CountDownLatch ended) {
        Hold() {
            this(new AtomicBoolean(), new CompletableFuture<>(), new CountDownLatch(1));
        }
    }

    public static void main(String[] args) throws Exception {
        var live = new Live(new Cluster(args[0]));
        var lines = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = lines.readLine()) != null; ) {
            String[] words = line.split(" ");
            Cluster.report(line, () -> {
                switch (words[0]) {
                    case "verify" -> live.verify();
                    case "lead" -> live.lead(Integer.parseInt(words[1]), Integer.parseInt(words[2]), Integer.parseInt(words[3]));
                    case "finish" -> live.finish();
                    default -> throw new IllegalArgumentException("unknown command " + words[0]);
                }
            });
        }
        System.exit(0);
    }

    Live(Cluster cluster) throws Exception {
        this.cluster = cluster;
        // Every move can cost a record one delivery.
        cluster.configureGroup(SHARE_GROUP, "share.auto.offset.reset=earliest", "share.delivery.count.limit=10", "share.record.lock.duration.ms=20000");
        counter = new Counter(cluster, TOPIC, PARTITIONS);
        counter.start(1);
        counter.start(2);
        for (int i = 0; i < WORKERS; i++) new Thread(this::work).start();
        load.scheduleWithFixedDelay(this::produce, 0, 100, TimeUnit.MILLISECONDS);
    }

    void produce() {
        counter.send(String.valueOf(produced.getAndIncrement()));
    }

    void work() {
        try (var consumer = cluster.shareConsumer(SHARE_GROUP, TOPIC, ShareChecks.EXPLICIT)) {
            // A record that this poll returns was acquired after the previous poll began.
            for (long previous = System.nanoTime(), began = previous; ; previous = began, began = System.nanoTime()) {
                var records = new ArrayList<ConsumerRecord<String, String>>();
                consumer.poll(Cluster.POLL).forEach(records::add);
                for (var r : records) {
                    if (acknowledgedAt.getOrDefault(r.value(), Long.MAX_VALUE) < previous) {
                        counter.violations.add("the acknowledged record at offset " + r.offset() + " of partition " + r.partition() + " has returned");
                    }
                }
                if (!records.isEmpty()) process(consumer, records);
            }
        } catch (Exception e) {
            counter.violations.add("a share consumer failed: " + e);
        }
    }

    void process(ShareConsumer<String, String> consumer, List<ConsumerRecord<String, String>> records) throws InterruptedException {
        var current = hold.get();
        if (records.get(0).deliveryCount().orElseThrow() > 1 || !current.wanted.getAndSet(false)) {
            accept(consumer, records);
            return;
        }
        accept(consumer, records.subList(1, records.size()));
        current.value.complete(records.get(0).value());
        current.ended.await();
        consumer.acknowledge(records.get(0), AcknowledgeType.RELEASE); // the record must be delivered again
    }

    void accept(ShareConsumer<String, String> consumer, List<ConsumerRecord<String, String>> records) {
        records.forEach(consumer::acknowledge);
        consumer.commitSync().forEach((partition, error) -> records.stream().filter(r -> r.partition() == partition.partition()).forEach(r -> {
            if (error.isEmpty() && acknowledgedAt.putIfAbsent(r.value(), System.nanoTime()) != null) {
                counter.violations.add("the record at offset " + r.offset() + " of partition " + r.partition() + " was acknowledged twice");
            }
        }));
        records.forEach(r -> processed.add(r.value()));
    }

    void verify() throws Exception {
        Cluster.eventually(this::requireMembers);
        var next = new Hold();
        next.wanted.set(true);
        hold.getAndSet(next).ended.countDown();
        Cluster.eventually(() -> Cluster.require(next.value.isDone(), "no share consumer receives records: " + counter.violations.peek()));
        for (int i = 0; i < 100; i++) produce();
        awaitProcessing();
    }

    /** Requires that both groups are stable with all their members. A group that lost its records would restart its epoch. */
    void requireMembers() throws Exception {
        var share = cluster.admin.describeShareGroups(List.of(SHARE_GROUP)).all().get().get(SHARE_GROUP);
        var streams = cluster.streamsGroup(TOPIC);
        Map.of(SHARE_GROUP, share.groupEpoch(), TOPIC, streams.groupEpoch()).forEach((group, epoch) -> {
            if (epochs.merge(group, epoch, Math::max) > epoch) counter.violations.add("the epoch of the group " + group + " fell to " + epoch);
        });
        Cluster.equal(List.of(GroupState.STABLE, WORKERS), List.of(share.groupState(), share.members().size()), "share group");
        Cluster.equal(List.of(GroupState.STABLE, 2), List.of(streams.groupState(), streams.members().size()), "streams group");
    }

    void awaitProcessing() throws Exception {
        int count = produced.get();
        counter.awaitCounts();
        String held = hold.get().value.getNow(null);
        Cluster.eventually(() -> {
            for (String value : ShareChecks.numbers(count)) Cluster.require(processed.contains(value) || value.equals(held), "record " + value + " is lost");
        });
        Cluster.equal(null, counter.violations.peek(), "violation");
    }

    void lead(int groupCoordinator, int shareCoordinator, int partitionLeader) throws Exception {
        var admin = cluster.admin;
        Cluster.eventually(() -> {
            var names = admin.listTopics(new ListTopicsOptions().listInternal(true)).names().get();
            var moves = new HashMap<TopicPartition, Optional<NewPartitionReassignment>>();
            var elections = new HashSet<TopicPartition>();
            for (var topic : admin.describeTopics(names).allTopicNames().get().values()) {
                int leader = switch (topic.name()) {
                    case "__consumer_offsets" -> groupCoordinator;
                    case "__share_group_state" -> shareCoordinator;
                    default -> partitionLeader;
                };
                for (var p : topic.partitions()) {
                    var partition = new TopicPartition(topic.name(), p.partition());
                    var replicas = List.of(leader, 3 - leader);
                    if (!p.replicas().stream().map(Node::id).toList().equals(replicas)) moves.put(partition, Optional.of(new NewPartitionReassignment(replicas)));
                    if (p.leader() == null || p.leader().id() != leader) elections.add(partition);
                }
            }
            admin.alterPartitionReassignments(moves).all().get();
            Cluster.equal(Set.of(), moves.keySet(), "partitions with other replicas");
            admin.electLeaders(ElectionType.PREFERRED, elections).partitions().get();
            Cluster.equal(Set.of(), elections, "partitions with another leader");
        });
    }

    void finish() throws Exception {
        load.shutdown();
        Cluster.require(load.awaitTermination(Cluster.PATIENCE.toSeconds(), TimeUnit.SECONDS), "the producer is blocked");
        hold.getAndSet(new Hold()).ended.countDown();
        cluster.awaitLag(SHARE_GROUP, 0);
        awaitProcessing();
        Cluster.equal(counter.sent, counter.counted, "counts");
        System.err.println(produced + " records, of which " + acknowledgedAt.size() + " have a confirmed acknowledgement");
    }
}
