package io.github.gregorkafka;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.concurrent.TimeUnit.SECONDS;

import java.io.BufferedReader;
import java.io.IOException;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.RejectedExecutionException;

/**
 * A {@code gregor launch} process, which responds to each line of JSON with one line. A single thread does all I/O, so
 * that a caller can be interrupted without leaving its response for the next request.
 */
final class Launcher {
    private static final int EXIT_SECONDS = 90; // the launcher limits a request that is still running to 60 seconds
    private static final int QUOTED_CHARS = 8192;

    private final String binary;
    private final Process process;
    private final BufferedReader output;
    private final ExecutorService io = Executors.newSingleThreadExecutor(Thread.ofPlatform().name("gregor-launcher").daemon().factory());
    private String failure; // why the process is unusable; only the I/O thread accesses it

    Launcher(String binary) {
        this.binary = binary;
        process = Binary.launch(binary);
        output = process.inputReader(UTF_8);
    }

    /** Returns the response to a request, or throws its error. */
    Map<?, ?> request(Map<String, Object> request) {
        String line = Json.format(request);
        Map<?, ?> response;
        try {
            response = io.submit(() -> exchange(line)).get();
        } catch (RejectedExecutionException e) {
            throw new GregorException("the cluster is closed");
        } catch (ExecutionException e) {
            throw new GregorException(e.getCause().getMessage(), e.getCause());
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new GregorException("interrupted while waiting for gregor's action " + request.get("action"), e);
        }
        if (response.containsKey("error")) {
            throw new GregorException(String.valueOf(response.get("error")));
        }
        return response;
    }

    /** Ends the process and waits for it, ignoring interrupts. */
    synchronized void close() {
        if (io.isShutdown()) {
            return;
        }
        // Process.onExit would wait for the common pool, which the tests may have occupied.
        CompletableFuture<Void> exited = new CompletableFuture<>();
        io.submit(() -> {
            try {
                send(Json.format(Map.of("action", "exit")));
                return process.waitFor();
            } finally {
                exited.complete(null);
            }
        });
        io.shutdown();
        exited.completeOnTimeout(null, EXIT_SECONDS, SECONDS).join();
        process.destroyForcibly(); // also closes the pipes
    }

    private Map<?, ?> exchange(String request) throws IOException, InterruptedException {
        if (failure == null) {
            send(request);
            String line = output.readLine();
            try {
                return Json.parseObject(line == null ? "" : line);
            } catch (IllegalArgumentException e) {
                failure = describeFailure(line);
                process.destroyForcibly();
            }
        }
        throw new IOException(failure);
    }

    private void send(String request) {
        try {
            process.getOutputStream().write((request + "\n").getBytes(UTF_8));
            process.getOutputStream().flush();
        } catch (IOException ignored) {
            // The process has ended. Its output says why.
        }
    }

    /** Quotes what the process has written instead of a response. The line is null at the end of the output. */
    private String describeFailure(String line) throws IOException, InterruptedException {
        boolean ended = process.waitFor(2, SECONDS);
        StringBuilder text = new StringBuilder(line == null ? "" : ": " + line + "\n");
        while (text.length() < QUOTED_CHARS && output.ready()) {
            text.append((char) output.read());
        }
        String event = ended ? "ended with status " + process.exitValue() : "sent no valid response";
        return binary + " launch " + event + text.toString().stripTrailing();
    }
}
