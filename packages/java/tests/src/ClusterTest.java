import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.github.gregorkafka.GregorCluster;
import io.github.gregorkafka.GregorTopic;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.FutureTask;
import java.util.stream.Stream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.common.config.ConfigResource;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(300)
class ClusterTest {
    @AfterEach
    void leavesNothing() throws Exception {
        Support.assertNoClusters();
    }

    @Test
    void appliesOptions() throws Exception {
        try (var cluster = GregorCluster.builder().nodes(3).setting("num.partitions", 4).topic("plain").start();
             var admin = Admin.create(Support.config(cluster))) {
            cluster.createTopic(GregorTopic.named("orders").partitions(5).replicas(2).config("retention.ms", 1L << 40));
            assertEquals(cluster.clusterId(), admin.describeCluster().clusterId().get());
            var topics = admin.describeTopics(List.of("plain", "orders")).allTopicNames().get();
            assertEquals(4, topics.get("plain").partitions().size());
            assertEquals(5, topics.get("orders").partitions().size());
            assertEquals(2, topics.get("orders").partitions().get(0).replicas().size());
            var orders = new ConfigResource(ConfigResource.Type.TOPIC, "orders");
            assertEquals("1099511627776", admin.describeConfigs(List.of(orders)).all().get().get(orders).get("retention.ms").value());
        }
    }

    @Test
    void appliesIdsListenersAndSecurity() throws Exception {
        var builder = GregorCluster.builder().nodeIds(0).listeners("PLAINTEXT", "SASL_SSL").user("alice", "pencil")
                .acl("alice describe topic:seen").topic("seen").topic("hidden");
        try (var cluster = builder.start();
             var admin = Admin.create(Map.of(
                     "bootstrap.servers", cluster.bootstrapServers("SASL_SSL"),
                     "security.protocol", "SASL_SSL",
                     "ssl.truststore.type", "PEM",
                     "ssl.truststore.location", cluster.caFile().toString(),
                     "sasl.mechanism", "PLAIN",
                     "sasl.jaas.config",
                     "org.apache.kafka.common.security.plain.PlainLoginModule required username=alice password=pencil;"))) {
            assertEquals(Set.of("seen"), admin.listTopics().names().get());
            assertEquals(0, admin.describeCluster().nodes().get().iterator().next().id());
        }
    }

    @Test
    void keepsRecordsThroughRestarts() throws Exception {
        try (var cluster = GregorCluster.builder().topic("orders").start()) {
            Support.write(cluster, "kept");
            var node = cluster.node(1);
            for (Runnable action : List.<Runnable>of(node::stop, node::kill, node::restart, cluster::restart)) {
                var before = ProcessHandle.current().descendants().toList();
                action.run();
                assertEquals(1, before.stream().filter(process -> !process.isAlive()).count());
                node.start();
                assertEquals("kept", Support.readFirst(cluster));
            }
        }
    }

    @Test
    void namesBadInput() throws Exception {
        Support.assertError("num.partitions", () -> GregorCluster.builder().setting("num.partitions", "many").start());
        Support.assertError("nodes", () -> GregorCluster.builder().nodes(0).start());
        var cluster = GregorCluster.builder().topic("orders").start();
        try (cluster) {
            Support.assertError("registry(true)", cluster::registryUrl);
            Support.assertError("orders", () -> cluster.createTopic("orders"));
            Support.assertError("<größe😀>", () -> cluster.createTopic("<größe😀>\"\\\n"));
            Support.assertError("0", () -> cluster.node(0).kill());
            Support.assertError("7", () -> cluster.node(7).kill());
            cluster.createTopic("usable");
            Support.await(true, () -> cluster.log().contains("node started"));
        }
        cluster.close();
        Support.assertError("closed", cluster::restart);
        Support.assertError("removed", cluster::log);
    }

    @Test
    void survivesInterrupts() {
        try (var cluster = GregorCluster.builder().topic("orders").start()) {
            Thread.currentThread().interrupt();
            Support.assertError("interrupted", cluster::restart);
            assertTrue(Thread.interrupted());
            Support.assertError("orders", () -> cluster.createTopic("orders"));
            Thread.currentThread().interrupt();
            Support.assertContains("node started", cluster.log());
            Support.assertError("interrupted", () -> GregorCluster.builder().start());
        }
        assertTrue(Thread.interrupted());
    }

    @Test
    void outlivesItsThreadAndServesOthers() throws Exception {
        var start = new FutureTask<>(() -> GregorCluster.builder().start());
        var thread = new Thread(start);
        thread.start();
        thread.join();
        try (var cluster = start.get()) {
            CompletableFuture.allOf(Stream.of("first", "second", "third", "fourth").map(name -> CompletableFuture.runAsync(() -> {
                cluster.createTopic(name);
                Support.assertError(name, () -> cluster.createTopic(name));
            }, task -> new Thread(task).start())).toArray(CompletableFuture[]::new)).get();
        }
    }

    @Test
    void closesWhileAChildRuns() throws Exception {
        var cluster = GregorCluster.builder().start();
        Process child = new ProcessBuilder("sleep", "600").start();
        try {
            cluster.close();
            assertEquals(List.of(child.toHandle()), ProcessHandle.current().descendants().toList());
        } finally {
            child.destroyForcibly().waitFor();
        }
    }

    @Test
    void reportsAKilledLauncher() throws Exception {
        try (var cluster = GregorCluster.builder().start()) {
            ProcessHandle.current().children().forEach(ProcessHandle::destroyForcibly);
            Support.await(List.of(), () -> Support.list(Path.of(System.getenv("TMPDIR"))));
            Support.assertError("status 137", cluster::restart);
            Support.assertError("status 137", cluster::restart);
        }
    }
}
