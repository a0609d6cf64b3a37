package io.github.gregorkafka;

import java.util.function.Consumer;
import java.util.function.Supplier;
import org.junit.jupiter.api.extension.AfterAllCallback;
import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.BeforeAllCallback;
import org.junit.jupiter.api.extension.BeforeEachCallback;
import org.junit.jupiter.api.extension.DynamicTestInvocationContext;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.InvocationInterceptor;
import org.opentest4j.TestAbortedException;

/**
 * Runs a cluster for JUnit Jupiter tests, and prints its log to standard error when a test fails.
 *
 * <p>Put it in a field with {@code @RegisterExtension}. Tests that share the field share the cluster: an instance field
 * gives each test its own, and a static field gives one to the class and its nested classes.
 */
public final class GregorExtension
        implements BeforeAllCallback, BeforeEachCallback, AfterEachCallback, AfterAllCallback, InvocationInterceptor {
    private static final ExtensionContext.Namespace LOG_POSITIONS = ExtensionContext.Namespace.create(GregorExtension.class);

    private final Supplier<GregorCluster> acquire;
    private final Consumer<GregorCluster> release;

    // Both are guarded by this. The cluster is null exactly if there are no users.
    private GregorCluster cluster;
    private int users; // the classes and tests that have begun and not ended

    private GregorExtension(Supplier<GregorCluster> acquire, Consumer<GregorCluster> release) {
        this.acquire = acquire;
        this.release = release;
    }

    /** Returns an extension that starts a cluster with the builder's current options, and closes it afterwards. */
    public static GregorExtension of(GregorCluster.Builder builder) {
        return new GregorExtension(builder.copy()::start, GregorCluster::close);
    }

    /** Returns an extension that only prints the log of a cluster with another owner, such as a Spring context. */
    public static GregorExtension watching(Supplier<GregorCluster> cluster) {
        return new GregorExtension(cluster, unused -> { });
    }

    /** Returns the cluster. Any thread may call this during a test and its setup and teardown methods. */
    public synchronized GregorCluster cluster() {
        if (cluster == null) {
            throw new GregorException("the extension has no cluster now; annotate its field with @RegisterExtension, "
                    + "and call cluster() from a test or a setup method instead of an initializer");
        }
        return cluster;
    }

    @Override
    public void beforeAll(ExtensionContext context) {
        begin(context);
    }

    @Override
    public void beforeEach(ExtensionContext context) {
        begin(context);
    }

    @Override
    public void afterEach(ExtensionContext context) {
        end(context);
    }

    @Override
    public void afterAll(ExtensionContext context) {
        end(context);
    }

    /** Prints the log for a failed test of a {@code @TestFactory}, which the other callbacks do not see. */
    @Override
    public void interceptDynamicTest(Invocation<Void> invocation, DynamicTestInvocationContext test, ExtensionContext context)
            throws Throwable {
        long position = cluster().logFile().size();
        try {
            invocation.proceed();
        } catch (Throwable failure) {
            printLog(context, position, failure);
            throw failure;
        }
    }

    private synchronized void begin(ExtensionContext context) {
        if (users == 0) {
            cluster = acquire.get();
        }
        if (cluster == null) {
            throw new GregorException("the supplier given to GregorExtension.watching returned null");
        }
        users++;
        context.getStore(LOG_POSITIONS).put(this, cluster.logFile().size());
    }

    private synchronized void end(ExtensionContext context) {
        Long position = context.getStore(LOG_POSITIONS).remove(this, Long.class);
        if (position == null) {
            return; // begin has failed, or was skipped because another extension has failed
        }
        context.getExecutionException().ifPresent(failure -> printLog(context, position, failure));
        users--;
        if (users == 0) {
            release.accept(cluster);
            cluster = null;
        }
    }

    private void printLog(ExtensionContext context, long position, Throwable failure) {
        if (failure instanceof TestAbortedException) {
            return;
        }
        String log;
        try {
            log = cluster().logFile().tail(position);
        } catch (GregorException e) {
            log = e.getMessage();
        }
        // One write keeps the logs of parallel tests apart.
        System.err.print(String.format("--- gregor log of %s ---%n%s%n", nameOf(context), log));
    }

    /** Returns the display names from the outermost class down to the test. */
    private static String nameOf(ExtensionContext context) {
        return context.getParent().filter(parent -> parent.getParent().isPresent())
                .map(parent -> nameOf(parent) + " > ").orElse("") + context.getDisplayName();
    }
}
