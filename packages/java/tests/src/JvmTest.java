import static java.util.concurrent.TimeUnit.SECONDS;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.github.gregorkafka.GregorCluster;
import java.io.File;
import java.io.FileOutputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Starts other JVMs, each in its own process group, with an empty cache and without JUnit on the class path. */
@Timeout(value = 300, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
class JvmTest {
    @TempDir
    Path scratch;

    @Test
    void nothingOutlivesTheJvm() throws Exception {
        List<Process> jvms = List.of(jvm().start(), jvm().start(), jvm().start()); // they also extract concurrently
        List<ProcessHandle> started = new ArrayList<>();
        for (Process jvm : jvms) {
            assertEquals("ready", jvm.inputReader().readLine());
            jvm.descendants().forEach(started::add);
        }
        assertTrue(started.size() >= 2 * jvms.size());
        jvms.get(0).getOutputStream().close(); // main returns without closing the cluster
        assertEquals(0, jvms.get(0).waitFor());
        assertEquals(0, new ProcessBuilder("bash", "-c", "kill -KILL " + jvms.get(1).pid() + " -" + jvms.get(2).pid()).start().waitFor());
        // A zombie has no command.
        Support.await(List.of(), () -> started.stream().filter(process -> process.info().command().isPresent()).toList());
        Support.await(List.of(), () -> Support.list(Path.of(System.getenv("TMPDIR"))));
        assertEquals(List.of("gregor", "lock"), Support.list(extracted().getParent()));
    }

    @Test
    void extractsOnceAndRepairsTheCache() throws Exception {
        assertEquals("ready\n", outputOf(jvm().start()));
        Path binary = extracted();
        assertEquals("rwx------", PosixFilePermissions.toString(Files.getPosixFilePermissions(binary.getParent())));
        Files.delete(binary);
        Files.writeString(binary, "truncated");
        Files.writeString(binary.resolveSibling("partial"), "of a killed run");
        assertEquals("ready\n", outputOf(jvm().start()));
        assertEquals(List.of("gregor", "lock"), Support.list(binary.getParent()));
        var modified = Files.getLastModifiedTime(binary);
        assertEquals("ready\n", outputOf(jvm().start()));
        assertEquals(modified, Files.getLastModifiedTime(binary));
    }

    @Test
    void waitsForABusyBinaryAndQuotesItsOutput() throws Exception {
        File binary = scratch.resolve("other").toFile();
        var builder = jvm();
        builder.environment().put("GREGOR_BINARY", binary.toString());
        Process jvm;
        try (var writer = new FileOutputStream(binary)) {
            writer.write("#!/bin/sh\nprintf '{first\\nsecond' >&2".getBytes());
            assertTrue(binary.setExecutable(true));
            jvm = builder.start();
            jvm.waitFor(2, SECONDS);
        }
        Support.assertContains("{first\nsecond", outputOf(jvm));
    }

    @Test
    void namesTheJarForThisPlatform() throws Exception {
        var builder = jvm();
        builder.command().addAll(2, List.of("-Dos.name=Windows 11", "-Dos.arch=aarch64"));
        Support.assertContains("install gregor_VERSION_windows_arm64.jar", outputOf(builder.start()));
    }

    @Test
    void explainsAnUnusableCache() throws Exception {
        Files.createFile(scratch.resolve("the cache"));
        Support.assertContains("set XDG_CACHE_HOME", outputOf(jvm().start()));
    }

    private ProcessBuilder jvm() throws Exception {
        var builder = new ProcessBuilder("setsid", System.getProperty("java.home") + "/bin/java", "-XX:TieredStopAtLevel=1",
                "-XX:+UseSerialGC", "-cp", locationOf(Runner.class) + ":" + locationOf(GregorCluster.class), Runner.class.getName());
        builder.environment().put("XDG_CACHE_HOME", scratch.resolve("the cache").toString());
        builder.environment().keySet().removeAll(List.of("JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS")); // the JVM would print them
        return builder.redirectErrorStream(true);
    }

    private Path extracted() {
        Path versions = scratch.resolve("the cache/gregor/java");
        assertEquals(1, Support.list(versions).size());
        return versions.resolve(Support.list(versions).get(0)).resolve("gregor");
    }

    private static Path locationOf(Class<?> type) throws Exception {
        return Path.of(type.getProtectionDomain().getCodeSource().getLocation().toURI());
    }

    private static String outputOf(Process jvm) throws Exception {
        jvm.getOutputStream().close();
        String output = new String(jvm.getInputStream().readAllBytes());
        jvm.waitFor();
        Support.await(List.of(), () -> Support.list(Path.of(System.getenv("TMPDIR"))));
        return output;
    }

    /** Runs a cluster until its standard input ends. */
    static class Runner {
        public static void main(String[] args) throws IOException {
            GregorCluster.builder().start();
            System.out.println("ready");
            System.in.read();
        }
    }
}
