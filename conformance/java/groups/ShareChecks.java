import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ShareConsumer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.GroupState;
import org.apache.kafka.common.GroupType;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.GroupIdNotFoundException;
import org.apache.kafka.common.errors.GroupNotEmptyException;
import org.apache.kafka.common.errors.InvalidRecordStateException;

/** Checks of Kafka's share consumer. Each has a name of its own, for a topic with one partition and for a group. */
final class ShareChecks {
    static final String EXPLICIT = "share.acknowledgement.mode=explicit";

    final Cluster cluster;

    ShareChecks(Cluster cluster) {
        this.cluster = cluster;
    }

    Map<String, Cluster.Step> all() {
        return Map.of(
            "implicit acknowledgement delivers each record once", this::implicit,
            "accept and reject finish a record, and release returns it", this::explicit,
            "closing a consumer releases its records", this::close,
            "renewal keeps a lock past its duration", this::renew,
            "an expired lock passes the record to another consumer", this::expiry,
            "a record is archived at the delivery limit", this::deliveryLimit,
            "read_committed skips aborted records and waits for open transactions", this::readCommitted,
            "rejected and exhausted records reach the dead letter queue", this::deadLetters,
            "record_limit splits a batch among consumers", this::recordLimit,
            "Admin lists, describes, resets and deletes a share group", this::admin);
    }

    /** Creates a topic with the given values, and a group that reads it from the beginning. */
    void prepare(String name, List<String> values, String... groupConfigs) throws Exception {
        cluster.configureGroup(name, Stream.concat(Stream.of("share.auto.offset.reset=earliest"), Stream.of(groupConfigs)).toArray(String[]::new));
        cluster.createTopic(name, 1);
        try (var producer = cluster.producer("linger.ms=60000")) {
            values.forEach(value -> producer.send(new ProducerRecord<>(name, "key", value)));
            producer.flush();
        }
    }

    static List<String> numbers(int count) {
        return IntStream.range(0, count).mapToObj(String::valueOf).toList();
    }

    /** Polls until records arrive. */
    static List<ConsumerRecord<String, String>> next(ShareConsumer<String, String> consumer) {
        var records = new ArrayList<ConsumerRecord<String, String>>();
        for (long end = System.nanoTime() + Cluster.PATIENCE.toNanos(); records.isEmpty(); ) {
            Cluster.require(System.nanoTime() < end, "no records arrived");
            consumer.poll(Cluster.POLL).forEach(records::add);
        }
        return records;
    }

    /** Returns VALUE#DELIVERY_COUNT for each record. */
    static List<String> deliveries(List<ConsumerRecord<String, String>> records) {
        return records.stream().map(r -> r.value() + "#" + r.deliveryCount().orElseThrow()).toList();
    }

    static void commit(ShareConsumer<String, String> consumer) {
        consumer.commitSync().values().forEach(error -> Cluster.equal(Optional.empty(), error, "commit"));
    }

    /** Acknowledges each record with the type that its value names, until count records have arrived. */
    static List<String> obey(ShareConsumer<String, String> consumer, int count) {
        var seen = new ArrayList<String>();
        while (seen.size() < count) {
            var records = next(consumer);
            records.forEach(r -> consumer.acknowledge(r, AcknowledgeType.valueOf(r.value())));
            commit(consumer);
            seen.addAll(deliveries(records));
        }
        return seen;
    }

    /** Verifies that no earlier record is left: the group has no lag, and the next delivery is a new record. */
    void requireDrained(String name, ShareConsumer<String, String> consumer) throws Exception {
        cluster.awaitLag(name, 0);
        cluster.producer.send(new ProducerRecord<>(name, "last")).get();
        Cluster.equal(List.of("last#1"), deliveries(next(consumer)), "the next delivery");
    }

    void implicit() throws Exception {
        prepare("implicit", numbers(3000));
        try (var consumer = cluster.shareConsumer("implicit", "implicit")) {
            var seen = new ArrayList<String>();
            while (seen.size() < 3000) seen.addAll(deliveries(next(consumer)));
            commit(consumer);
            Cluster.equal(numbers(3000).stream().map(n -> n + "#1").toList(), seen, "deliveries");
            requireDrained("implicit", consumer);
        }
    }

    void explicit() throws Exception {
        prepare("explicit", List.of("ACCEPT", "RELEASE", "REJECT"));
        try (var consumer = cluster.shareConsumer("explicit", "explicit", EXPLICIT)) {
            Cluster.equal(List.of("ACCEPT#1", "RELEASE#1", "REJECT#1"), obey(consumer, 3), "first deliveries");
            cluster.awaitLag("explicit", 1);
            var again = next(consumer);
            Cluster.equal(List.of("RELEASE#2"), deliveries(again), "second delivery");
            consumer.acknowledge(again.get(0));
            commit(consumer);
            requireDrained("explicit", consumer);
        }
    }

    void close() throws Exception {
        prepare("close", numbers(2), "share.record.lock.duration.ms=60000");
        try (var consumer = cluster.shareConsumer("close", "close", EXPLICIT)) {
            consumer.acknowledge(next(consumer).get(0));
        }
        long closed = System.nanoTime();
        try (var consumer = cluster.shareConsumer("close", "close", EXPLICIT)) {
            Cluster.equal(List.of("1#2"), deliveries(next(consumer)), "deliveries");
            Cluster.require(System.nanoTime() - closed < 50e9, "the record returned only when its lock expired");
        }
    }

    void renew() throws Exception {
        prepare("renew", numbers(1), "share.record.lock.duration.ms=10000");
        try (var holder = cluster.shareConsumer("renew", "renew", EXPLICIT)) {
            var record = next(holder).get(0);
            Cluster.equal(Optional.of(10000), holder.acquisitionLockTimeoutMs(), "lock duration");
            try (var rival = cluster.shareConsumer("renew", "renew")) {
                for (long began = System.nanoTime(); System.nanoTime() - began < 13e9; record = next(holder).get(0)) {
                    holder.acknowledge(record, AcknowledgeType.RENEW);
                    commit(holder);
                    Cluster.require(rival.poll(Cluster.POLL).isEmpty(), "another consumer got the record");
                }
            }
            Cluster.equal(List.of("0#1"), deliveries(List.of(record)), "the renewed record");
            holder.acknowledge(record);
            commit(holder);
            cluster.awaitLag("renew", 0);
        }
    }

    void expiry() throws Exception {
        prepare("expiry", numbers(1), "share.record.lock.duration.ms=10000");
        try (var slow = cluster.shareConsumer("expiry", "expiry", EXPLICIT)) {
            var record = next(slow).get(0);
            try (var other = cluster.shareConsumer("expiry", "expiry")) {
                // The count is 3 if the slow consumer's background thread has fetched once more, and lost that lock too.
                var again = deliveries(next(other));
                Cluster.require(Set.of(List.of("0#2"), List.of("0#3")).contains(again), "the other consumer got " + again);
                slow.acknowledge(record);
                var errors = slow.commitSync().values().stream().map(error -> error.map(Object::getClass).orElse(null)).toList();
                Cluster.equal(List.of(InvalidRecordStateException.class), errors, "the late acknowledgement");
                commit(other);
                cluster.awaitLag("expiry", 0);
            }
        }
    }

    void deliveryLimit() throws Exception {
        prepare("limit", List.of("RELEASE"), "share.delivery.count.limit=3");
        try (var consumer = cluster.shareConsumer("limit", "limit", EXPLICIT)) {
            Cluster.equal(List.of("RELEASE#1", "RELEASE#2", "RELEASE#3"), obey(consumer, 3), "deliveries");
            requireDrained("limit", consumer);
        }
    }

    void readCommitted() throws Exception {
        prepare("committed", List.of(), "share.isolation.level=read_committed");
        try (var producer = cluster.producer("transactional.id=committed", "transaction.timeout.ms=600000");
             var consumer = cluster.shareConsumer("committed", "committed")) {
            producer.initTransactions();
            for (String value : List.of("aborted", "committed", "open")) {
                producer.beginTransaction();
                producer.send(new ProducerRecord<>("committed", value)).get();
                if (value.equals("aborted")) producer.abortTransaction();
                if (value.equals("committed")) producer.commitTransaction();
            }
            cluster.producer.send(new ProducerRecord<>("committed", "plain")).get();
            Cluster.equal(List.of("committed#1"), deliveries(next(consumer)), "deliveries during the transaction");
            Cluster.require(consumer.poll(Cluster.POLL.multipliedBy(5)).isEmpty(), "a record after the last stable offset was delivered");
            producer.abortTransaction();
            Cluster.equal(List.of("plain#1"), deliveries(next(consumer)), "deliveries after the transaction");
        }
    }

    void deadLetters() throws Exception {
        prepare("dead", List.of("ACCEPT", "REJECT", "RELEASE"), "share.delivery.count.limit=2",
            "errors.deadletterqueue.topic.name=dlq.dead", "errors.deadletterqueue.copy.record.enable=true");
        try (var consumer = cluster.shareConsumer("dead", "dead", EXPLICIT)) {
            Cluster.equal(List.of("ACCEPT#1", "REJECT#1", "RELEASE#1", "RELEASE#2"), obey(consumer, 4), "deliveries");
            try (var reader = cluster.reader("dlq.dead")) {
                var letters = new TreeSet<String>();
                Cluster.eventually(() -> {
                    reader.poll(Cluster.POLL).forEach(r -> letters.add(describeLetter(r)));
                    Cluster.equal(2, letters.size(), "number of dead letters");
                });
                Cluster.equal(List.of("key REJECT dead 0 1 dead 1", "key RELEASE dead 0 2 dead 2"), List.copyOf(letters), "dead letters");
            }
            requireDrained("dead", consumer);
        }
    }

    static String describeLetter(ConsumerRecord<String, String> letter) {
        return letter.key() + " " + letter.value() + " " + Stream.of("topic", "partition", "offset", "group", "delivery.count")
            .map(name -> new String(letter.headers().lastHeader("__dlq.errors." + name).value(), StandardCharsets.UTF_8)).collect(Collectors.joining(" "));
    }

    void recordLimit() throws Exception {
        prepare("split", numbers(6), "share.record.lock.duration.ms=60000");
        String[] config = {EXPLICIT, "share.acquire.mode=record_limit", "max.poll.records=2"};
        try (var first = cluster.shareConsumer("split", "split", config)) {
            Cluster.equal(List.of("0#1", "1#1"), deliveries(next(first)), "the first consumer's records");
            try (var second = cluster.shareConsumer("split", "split", config)) {
                var rest = deliveries(next(second)); // the first consumer's background thread may have fetched once more
                Cluster.require(Set.of(List.of("2#1", "3#1"), List.of("4#1", "5#1")).contains(rest), "the second consumer got " + rest);
            }
        }
    }

    void admin() throws Exception {
        var admin = cluster.admin;
        var partition = new TopicPartition("admin", 0);
        prepare("admin", Collections.nCopies(5, "ACCEPT"));
        try (var consumer = cluster.shareConsumer("admin", "admin", EXPLICIT, "client.id=worker")) {
            obey(consumer, 5);
            cluster.awaitLag("admin", 0);
            var group = admin.describeShareGroups(List.of("admin")).all().get().get("admin");
            Cluster.equal(GroupState.STABLE, group.groupState(), "state");
            Cluster.equal(List.of("worker[admin-0]"), group.members().stream().map(m -> m.clientId() + m.assignment().topicPartitions()).toList(), "members");
            Cluster.require(cluster.groups(GroupType.SHARE).contains("admin"), "the group is not listed");
            Cluster.fails(GroupNotEmptyException.class, admin.alterShareGroupOffsets("admin", Map.of(partition, 3L)).all());
            Cluster.fails(GroupNotEmptyException.class, admin.deleteShareGroups(List.of("admin")).all());
            Cluster.fails(GroupIdNotFoundException.class, admin.describeConsumerGroups(List.of("admin")).all());
        }
        Cluster.eventually(() -> admin.alterShareGroupOffsets("admin", Map.of(partition, 3L)).all().get());
        Cluster.equal(3L, cluster.shareOffsets("admin").get(partition).startOffset(), "start offset");
        cluster.awaitLag("admin", 2);
        try (var consumer = cluster.shareConsumer("admin", "admin")) {
            Cluster.equal(List.of(3L, 4L), next(consumer).stream().map(ConsumerRecord::offset).toList(), "offsets after the reset");
        }
        Cluster.eventually(() -> admin.deleteShareGroupOffsets("admin", Set.of("admin")).all().get());
        Cluster.equal(Map.of(), cluster.shareOffsets("admin"), "offsets after their deletion");
        admin.deleteShareGroups(List.of("admin")).all().get();
        Cluster.require(!cluster.groups(GroupType.SHARE).contains("admin"), "the deleted group is listed");
    }
}
