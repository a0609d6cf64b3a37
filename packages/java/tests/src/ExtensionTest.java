import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assertions.fail;

import io.github.gregorkafka.GregorCluster;
import io.github.gregorkafka.GregorExtension;
import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.Nested;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.RepeatedTest;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestFactory;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.BeforeEachCallback;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.junit.platform.engine.discovery.DiscoverySelectors;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;
import org.junit.platform.launcher.listeners.SummaryGeneratingListener;

/** Runs its nested classes with JUnit's launcher, and checks their results and output. */
@Timeout(900)
class ExtensionTest {
    private static final Set<String> CLUSTER_IDS = ConcurrentHashMap.newKeySet();

    @AfterEach
    void leavesNothing() throws Exception {
        Support.assertNoClusters();
    }

    @Test
    void freshClustersLeakNothing() throws Exception {
        run(PerTest.class, 4, 0); // loads the classes, which opens their jars
        int descriptors = Support.list(Path.of("/proc/self/fd")).size();
        var threads = Thread.getAllStackTraces().keySet();
        int count = Integer.getInteger("clusters", 20);
        CLUSTER_IDS.clear();
        for (int done = 0; done < count; done += 4) {
            assertEquals("", run(PerTest.class, 4, 0));
        }
        assertEquals(count, CLUSTER_IDS.size());
        assertTrue(Support.list(Path.of("/proc/self/fd")).size() <= descriptors);
        // The JDK pools the threads that wait for processes.
        Support.await(List.of(), () -> Thread.getAllStackTraces().keySet().stream()
                .filter(thread -> !threads.contains(thread) && !thread.getName().startsWith("process reaper")).toList());
    }

    @Test
    void aClassSharesItsCluster() {
        CLUSTER_IDS.clear();
        assertEquals("", run(PerClass.class, 4, 0));
        assertEquals(1, CLUSTER_IDS.size());
        Support.assertError("@RegisterExtension", PerClass.GREGOR::cluster);
    }

    @Test
    void onlyFailuresPrintTheirLog() {
        String output = run(Failures.class, 1, 4);
        assertEquals(3, output.lines().filter(line -> line.startsWith("--- gregor log")).count(), output);
        List.of("Failures > fails()", "of-failure", "of-timeout", "of-dynamic").forEach(text -> Support.assertContains(text, output));
        assertFalse(output.contains("of-success"), output);
    }

    @Test
    void failedSetupPrintsTheLog() {
        Support.assertContains("level=INFO", run(FailedSetup.class, 0, 1));
    }

    @Test
    void watchingLeavesTheClusterOpen() {
        try (var cluster = GregorCluster.builder().topic("watched").start()) {
            Watching.cluster = cluster;
            Support.assertContains("level=INFO", run(Watching.class, 0, 1));
            cluster.createTopic("open");
        }
    }

    /** Returns what the tests of a class write to standard error. */
    private static String run(Class<?> tests, long passed, long failed) {
        var request = LauncherDiscoveryRequestBuilder.request().selectors(DiscoverySelectors.selectClass(tests))
                .configurationParameter("junit.jupiter.execution.parallel.enabled", "true")
                .configurationParameter("junit.jupiter.execution.parallel.config.strategy", "fixed")
                .configurationParameter("junit.jupiter.execution.parallel.config.fixed.parallelism", "4").build();
        var listener = new SummaryGeneratingListener();
        var output = new ByteArrayOutputStream();
        PrintStream original = System.err;
        System.setErr(new PrintStream(output));
        try {
            LauncherFactory.create().execute(request, listener);
        } finally {
            System.setErr(original);
        }
        var summary = listener.getSummary();
        assertEquals(List.of(passed, failed), List.of(summary.getTestsSucceededCount(), summary.getTotalFailureCount()),
                () -> summary.getFailures().stream().map(failure -> failure.getException()).toList() + "\n" + output);
        return output.toString();
    }

    @Execution(ExecutionMode.CONCURRENT)
    static class PerTest {
        @RegisterExtension
        final GregorExtension gregor = GregorExtension.of(GregorCluster.builder().topic("orders"));

        @RepeatedTest(3)
        void readsItsOwnRecord() throws Exception {
            var cluster = gregor.cluster();
            CLUSTER_IDS.add(cluster.clusterId());
            Support.write(cluster, cluster.clusterId());
            assertEquals(cluster.clusterId(), Support.readFirst(cluster));
        }

        @Nested
        class Inner {
            @Test
            void nested() throws Exception {
                readsItsOwnRecord();
            }
        }
    }

    @Execution(ExecutionMode.CONCURRENT)
    static class PerClass {
        @RegisterExtension
        static final GregorExtension GREGOR = GregorExtension.of(GregorCluster.builder());

        @BeforeAll
        @AfterAll
        static void use() {
            GREGOR.cluster().node(1).start();
            CLUSTER_IDS.add(GREGOR.cluster().clusterId());
        }

        @RepeatedTest(3)
        void outer() {
            use();
        }

        @Nested
        class Inner {
            @Test
            void nested() {
                use();
            }
        }
    }

    static class Failures {
        @Order(1)
        @RegisterExtension
        static final BeforeEachCallback EARLIER = context -> assertNotEquals("neverBegins()", context.getDisplayName());

        @RegisterExtension
        static final GregorExtension GREGOR = GregorExtension.of(GregorCluster.builder());

        /** Waits for the line, because the broker writes its log asynchronously. */
        static void log(String topic) throws Exception {
            GREGOR.cluster().createTopic(topic);
            Support.await(true, () -> GREGOR.cluster().log().contains(topic));
        }

        @AfterAll
        static void stillRuns() throws Exception {
            log("last");
        }

        @Test
        void passes() throws Exception {
            log("of-success");
            GREGOR.cluster().restart(); // flushes the log
        }

        @Test
        void neverBegins() {
            fail();
        }

        @Test
        void aborts() {
            Assumptions.abort();
        }

        @Test
        void fails() throws Exception {
            log("of-failure");
            fail();
        }

        @Test
        void isInterrupted() throws Exception {
            log("of-timeout");
            Thread.currentThread().interrupt();
            fail();
        }

        @TestFactory
        DynamicTest dynamic() {
            return DynamicTest.dynamicTest("fails", () -> {
                log("of-dynamic");
                fail();
            });
        }
    }

    static class FailedSetup {
        @RegisterExtension
        static final GregorExtension GREGOR = GregorExtension.of(GregorCluster.builder().topic("orders"));

        @BeforeAll
        static void setUp() {
            fail();
        }

        @Test
        void neverRuns() {
            fail();
        }
    }

    static class Watching {
        static GregorCluster cluster;

        @RegisterExtension
        final GregorExtension gregor = GregorExtension.watching(() -> cluster);

        @Test
        void fails() {
            fail();
        }
    }
}
