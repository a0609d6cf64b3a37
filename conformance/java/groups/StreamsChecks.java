import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Function;
import org.apache.kafka.clients.admin.ListStreamsGroupOffsetsSpec;
import org.apache.kafka.clients.admin.StreamsGroupMemberAssignment;
import org.apache.kafka.common.GroupState;
import org.apache.kafka.common.GroupType;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.GroupNotEmptyException;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.streams.KafkaStreams;

/** Checks of a Kafka Streams application with two instances. Each check continues from the previous one. */
final class StreamsChecks {
    static final String NAME = "counter";
    static final int PARTITIONS = 4;

    final Cluster cluster;
    Counter counter;
    KafkaStreams first, second;

    StreamsChecks(Cluster cluster) {
        this.cluster = cluster;
    }

    void run(String prefix) {
        var checks = new LinkedHashMap<String, Cluster.Step>();
        checks.put("a Streams application counts exactly once", this::start);
        checks.put("the broker has created its repartition and changelog topics", this::internalTopics);
        checks.put("a second instance gets active and standby tasks", this::scaleOut);
        checks.put("both instances know the endpoints of each key", this::endpoints);
        checks.put("one instance stops, and the other takes over", this::scaleIn);
        checks.put("Admin lists and deletes the streams group and its offsets", this::admin);
        for (var check : checks.entrySet()) {
            if (!Cluster.report(prefix + check.getKey(), check.getValue())) return;
        }
    }

    void send() {
        for (int i = 0; i < 500; i++) counter.send(String.valueOf(i));
    }

    void start() throws Exception {
        counter = new Counter(cluster, NAME, PARTITIONS);
        first = counter.start(1);
        send();
        counter.awaitCounts();
    }

    void internalTopics() throws Exception {
        for (var topic : Map.of("counter-digits-repartition", "delete", "counter-counts-changelog", "compact").entrySet()) {
            String name = topic.getKey();
            Cluster.equal(PARTITIONS, cluster.admin.describeTopics(List.of(name)).allTopicNames().get().get(name).partitions().size(), "partitions of " + name);
            Cluster.equal(topic.getValue(), cluster.configOf(new ConfigResource(ConfigResource.Type.TOPIC, name), "cleanup.policy"), "cleanup.policy of " + name);
        }
    }

    /** Waits until the group is stable, and its members are PORT:ACTIVE_TASKS:STANDBY_TASKS. */
    void awaitMembers(String... expected) throws Exception {
        Function<List<StreamsGroupMemberAssignment.TaskIds>, Integer> count = tasks -> tasks.stream().mapToInt(t -> t.partitions().size()).sum();
        Cluster.eventually(() -> {
            var group = cluster.streamsGroup(NAME);
            Cluster.equal(GroupState.STABLE, group.groupState(), "state");
            Cluster.equal(List.of(expected), group.members().stream().map(m -> m.userEndpoint().orElseThrow().port() + ":"
                + count.apply(m.assignment().activeTasks()) + ":" + count.apply(m.assignment().standbyTasks())).sorted().toList(), "members");
        });
    }

    void scaleOut() throws Exception {
        second = counter.start(2);
        send();
        awaitMembers("1:4:2", "2:4:2");
        send();
        counter.awaitCounts();
    }

    void endpoints() throws Exception {
        for (String key : counter.sent.keySet()) {
            Cluster.eventually(() -> {
                for (var instance : List.of(first, second)) Cluster.equal(KafkaStreams.State.RUNNING, instance.state(), "state");
                var found = first.queryMetadataForKey(Counter.STORE, key, new StringSerializer());
                Cluster.equal(found, second.queryMetadataForKey(Counter.STORE, key, new StringSerializer()), "the second instance's view");
                Cluster.require(found != null && found.activeHost().port() > 0, "no instance has the key " + key);
                Cluster.equal(List.of(3 - found.activeHost().port()), found.standbyHosts().stream().map(h -> h.port()).toList(), "standby ports");
            });
        }
    }

    /** Closes an instance and makes it leave the group, which spares the wait for its session timeout. */
    static void stop(KafkaStreams instance) {
        instance.close(org.apache.kafka.streams.CloseOptions.groupMembershipOperation(org.apache.kafka.streams.CloseOptions.GroupMembershipOperation.LEAVE_GROUP));
    }

    void scaleIn() throws Exception {
        send();
        stop(first);
        send();
        awaitMembers("2:8:0");
        counter.awaitCounts();
    }

    void admin() throws Exception {
        var admin = cluster.admin;
        Cluster.require(cluster.groups(GroupType.STREAMS).contains(NAME), "the group is not listed");
        Cluster.fails(GroupNotEmptyException.class, admin.deleteStreamsGroups(List.of(NAME)).all());
        stop(second);
        Cluster.eventually(() -> Cluster.equal(GroupState.EMPTY, cluster.streamsGroup(NAME).groupState(), "state"));
        var offsets = admin.listStreamsGroupOffsets(Map.of(NAME, new ListStreamsGroupOffsetsSpec())).partitionsToOffsetAndMetadata(NAME).get();
        Cluster.equal(counter.sent.values().stream().mapToLong(n -> n).sum(),
            offsets.entrySet().stream().filter(e -> e.getKey().topic().equals(NAME)).mapToLong(e -> e.getValue().offset()).sum(), "committed input");
        admin.deleteStreamsGroupOffsets(NAME, offsets.keySet()).all().get();
        admin.deleteStreamsGroups(List.of(NAME)).all().get();
        Cluster.require(!cluster.groups(GroupType.STREAMS).contains(NAME), "the deleted group is listed");
        counter.output.close();
    }
}
