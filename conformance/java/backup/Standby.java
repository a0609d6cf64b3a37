import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.Producer;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Runs {@link Applications} for the suite standby, with a producer that aborts some orders, and a share group that writes the orders to
 * "shipped". The arguments are settings for Kafka Streams. The commands are:
 *
 * <pre>
 * start BROKER   writes orders and runs the applications, without local state
 * stop           ends that, and leaves some orders unprocessed
 * audit          checks that each committed order has been processed once, and no other order
 * checkpoint     does the same, and marks the orders that a drill or a failover must neither lose nor repeat
 * drill BROKER   runs and audits second instances, whose orders no later audit accepts
 * fail-over      lets later audits ignore the orders since the checkpoint
 * </pre>
 */
final class Standby implements AutoCloseable {
    /** The orders of a cluster. The uncertain ones were being copied at a failover. */
    record Orders(Set<String> committed, Set<String> uncertain) {}

    static final AtomicInteger NEXT_ORDER = new AtomicInteger();
    static Orders real = new Orders(new HashSet<>(), Set.of());
    static Standby running;

    final Applications applications;
    final Producer<String, String> writer;
    final Orders orders;
    Set<String> checkpoint;

    public static void main(String[] settings) {
        Applications.serve(words -> {
            switch (words[0]) {
                case "start" -> running = new Standby(words[1], real, settings);
                case "stop" -> running.close();
                case "audit" -> running.audit();
                case "checkpoint" -> running.checkpoint();
                case "drill" -> {
                    try (var drill = new Standby(words[1], running.afterFailover(), settings)) {
                        drill.audit();
                    }
                }
                case "fail-over" -> real = running.afterFailover();
                default -> throw new IllegalArgumentException("unknown command " + words[0]);
            }
        });
    }

    Standby(String broker, Orders orders, String[] settings) throws Exception {
        this.orders = orders;
        applications = new Applications(broker, Duration.ZERO, settings);
        writer = new KafkaProducer<>(applications.config("transactional.id=orders"), new StringSerializer(), new StringSerializer());
        writer.initTransactions();
        applications.tasks.add(applications.threads.submit(this::ship));
        applications.tasks.add(applications.threads.submit(() -> {
            for (; !applications.closed; Thread.sleep(300)) write(Applications.PARTITIONS);
            return null;
        }));
    }

    /** Aborts that many orders, and then commits as many. */
    synchronized void write(int count) {
        begin(count);
        writer.abortTransaction();
        var written = begin(count);
        writer.commitTransaction();
        orders.committed.addAll(written);
    }

    List<String> begin(int count) {
        var written = new ArrayList<String>();
        writer.beginTransaction();
        for (int order = NEXT_ORDER.getAndAdd(count); written.size() < count; order++) {
            writer.send(Applications.recordOf(order));
            written.add(String.valueOf(order));
        }
        writer.flush();
        return written;
    }

    /** Only the group's config on the broker keeps aborted orders from this consumer. */
    Void ship() throws Exception {
        try (var consumer = new KafkaShareConsumer<>(applications.config("group.id=shipping"), new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of("orders"));
            while (!applications.closed) {
                applications.forward(consumer.poll(Applications.POLL), "shipped");
                for (var error : consumer.commitSync().values()) {
                    if (error.isPresent()) throw error.get();
                }
            }
        }
        return null;
    }

    /** Writes new orders first, because repeated orders arrive before those. */
    synchronized void audit() throws Exception {
        write(Applications.PARTITIONS * Applications.KEYS);
        var want = List.copyOf(orders.committed);
        var results = new TreeMap<String, List<String>>();
        for (var topic : List.of("orders", "counted", "invoices", "shipped")) results.put("topic " + topic, applications.readUntil(topic, want));
        results.put("the store", applications.readStore());
        var problems = new ArrayList<String>();
        results.forEach((name, got) -> {
            got.removeAll(orders.uncertain);
            problems.addAll(Applications.compare(name, got, want, true));
        });
        if (!problems.isEmpty()) throw new IllegalStateException(String.join("; ", problems));
    }

    /** Audits twice more, because a group commits after its output, and Kafka stores a share group's start offset one commit later. */
    synchronized void checkpoint() throws Exception {
        audit();
        checkpoint = Set.copyOf(orders.committed);
        audit();
        audit();
    }

    synchronized Orders afterFailover() {
        var uncertain = new HashSet<>(orders.committed);
        uncertain.removeAll(checkpoint);
        uncertain.addAll(orders.uncertain);
        return new Orders(new HashSet<>(checkpoint), uncertain);
    }

    @Override
    public void close() throws ExecutionException {
        try (writer) {
            applications.close();
            write(Applications.KEYS);
        }
    }
}
