import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.time.LocalTime;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.function.BooleanSupplier;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** The Java clients of the suite powerloss. conformance/powerloss/clients.go describes the commands and the events. */
public class Clients {
    static final int PARTITIONS = 3, INTERVAL_MS = 400;
    static final TopicPartition INPUT = new TopicPartition("plain", 0);
    static String brokers;

    final String name, id;
    volatile boolean stopping, withholding;

    Clients(String name, String id) {
        this.name = name;
        this.id = id;
    }

    public static void main(String[] args) throws Exception {
        brokers = args[0];
        var running = new ConcurrentHashMap<String, Clients>();
        var input = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = input.readLine()) != null; ) {
            String[] words = line.split(" ");
            switch (words[0]) {
                case "stop" -> running.remove(words[1]).stopping = true;
                case "withhold" -> running.get(words[1]).withholding = true;
                case "release" -> running.get(words[1]).withholding = false;
                default -> {
                    var client = new Clients(words[1], words[2]);
                    running.put(client.name, client);
                    new Thread(() -> client.run(words[0])).start();
                }
            }
        }
        Runtime.getRuntime().halt(0);
    }

    void run(String role) {
        try {
            switch (role) {
                case "produce" -> produce();
                case "transact" -> transact(false);
                case "abandon" -> transact(true);
                case "consume" -> consume();
                case "share" -> share();
                default -> throw new IllegalArgumentException(role);
            }
            emit("stopped", "");
        } catch (InterruptedException | RuntimeException e) {
            e.printStackTrace();
            emit("fatal", e.toString());
        }
    }

    void emit(String event, String details) {
        System.out.println(event + " " + name + " " + details.replace('\n', ' '));
    }

    void warn(Exception e) {
        System.err.println(LocalTime.now() + " " + name + ": " + e + (e.getCause() == null ? "" : ": " + e.getCause()));
    }

    Map<String, Object> settings(Map<String, Object> own) {
        var all = new HashMap<String, Object>(Map.of("bootstrap.servers", brokers, "client.id", name,
            "key.serializer", StringSerializer.class, "value.serializer", StringSerializer.class,
            "key.deserializer", StringDeserializer.class, "value.deserializer", StringDeserializer.class));
        all.putAll(own);
        return all;
    }

    List<Future<RecordMetadata>> send(KafkaProducer<String, String> producer, String topic, int sequence) {
        var results = new ArrayList<Future<RecordMetadata>>();
        String value = name + ":" + sequence;
        for (int p = 0; p < PARTITIONS; p++) {
            results.add(producer.send(new ProducerRecord<>(topic, p, name + ":" + sequence / 4, value), (at, e) -> {
                if (e == null) {
                    emit("acked", topic + " " + at.partition() + " " + at.offset() + " " + value);
                } else {
                    warn(e);
                }
            }));
        }
        return results;
    }

    void produce() throws InterruptedException {
        try (var producer = new KafkaProducer<String, String>(settings(Map.of()))) {
            for (int sequence = 0; !stopping; sequence++) {
                send(producer, "plain", sequence);
                send(producer, "compacted", sequence);
                Thread.sleep(INTERVAL_MS);
            }
        }
    }

    void transact(boolean abandon) throws InterruptedException {
        try (var group = new KafkaConsumer<String, String>(settings(Map.of("group.id", name, "enable.auto.commit", false)))) {
            transact(abandon, group);
        }
    }

    void transact(boolean abandon, KafkaConsumer<String, String> group) throws InterruptedException {
        var config = settings(Map.of("transactional.id", id, "transaction.timeout.ms", abandon || name.contains("finished") ? 10_000 : 60_000, "max.block.ms", 300_000));
        KafkaProducer<String, String> producer = null;
        for (int sequence = 0; abandon || !stopping; sequence++) {
            try {
                if (producer == null) {
                    producer = new KafkaProducer<>(config);
                    producer.initTransactions();
                }
                producer.beginTransaction();
                for (var result : send(producer, "transactions", sequence)) {
                    result.get();
                }
                producer.sendOffsetsToTransaction(Map.of(INPUT, new OffsetAndMetadata(sequence)), group.groupMetadata());
                Thread.sleep(INTERVAL_MS);
                if (abandon && stopping) {
                    return;
                }
                if (sequence % 2 == 0) {
                    emit("committing", name + ":" + sequence);
                    producer.commitTransaction();
                    emit("committed", name + ":" + sequence);
                } else {
                    producer.abortTransaction();
                }
            } catch (KafkaException | IllegalStateException | ExecutionException e) {
                warn(e);
                producer = abortOrClose(producer);
                Thread.sleep(INTERVAL_MS);
            }
            if (producer != null) { // otherwise the transaction may still be open
                reportOffset(group, sequence);
            }
        }
        if (producer != null) {
            producer.close();
        }
    }

    /** The consumer waits until the markers of the transaction are written. If a cut has lost one, only the next transaction ends that. */
    void reportOffset(KafkaConsumer<String, String> group, int sequence) {
        try {
            var committed = group.committed(Set.of(INPUT), Duration.ofSeconds(30)).get(INPUT);
            emit("offset", sequence + " " + (committed == null ? -1 : committed.offset()));
        } catch (KafkaException e) {
            warn(e);
        }
    }

    /** Returns the producer if it can continue after an error, and otherwise null. */
    KafkaProducer<String, String> abortOrClose(KafkaProducer<String, String> producer) {
        try {
            producer.abortTransaction();
            return producer;
        } catch (KafkaException | IllegalStateException e) {
            emit("fatal", e + ": " + e.getCause());
            producer.close(Duration.ZERO);
            return null;
        }
    }

    void consume() throws InterruptedException {
        var own = Map.<String, Object>of("group.id", id, "group.protocol", "consumer", "isolation.level", "read_committed",
            "auto.offset.reset", "earliest", "enable.auto.commit", false);
        try (var consumer = new KafkaConsumer<String, String>(settings(own))) {
            consumer.subscribe(List.of("plain", "compacted", "transactions"));
            receive(() -> {
                var records = consumer.poll(Duration.ofMillis(INTERVAL_MS));
                records.forEach(r -> emitRecord("read", r));
                if (!records.isEmpty()) {
                    consumer.commitSync();
                    emit("confirmed", "");
                }
                return true;
            });
        }
    }

    void share() throws InterruptedException {
        var config = settings(Map.of("group.id", id, "share.acknowledgement.mode", "explicit"));
        while (!stopping) {
            try (var consumer = new KafkaShareConsumer<String, String>(config)) {
                consumer.subscribe(List.of("plain"));
                receive(() -> acknowledge(consumer));
                if (withholding) {
                    emit("holding", "");
                }
                while (withholding) {
                    Thread.sleep(10);
                }
            }
        }
    }

    /** Polls once. Returns false if it has withheld a record, because the consumer cannot poll again then. */
    boolean acknowledge(KafkaShareConsumer<String, String> consumer) {
        var records = consumer.poll(Duration.ofMillis(INTERVAL_MS));
        if (records.isEmpty()) {
            return true;
        }
        boolean withholds = withholding;
        int index = 0;
        for (var r : records) {
            if (withholds && index++ % 2 == 0) {
                emitRecord("withheld", r);
            } else {
                emitRecord("read", r);
                consumer.acknowledge(r);
            }
        }
        try {
            emit(consumer.commitSync().values().stream().allMatch(Optional::isEmpty) ? "confirmed" : "unconfirmed", "");
        } catch (KafkaException e) {
            warn(e);
            emit("unconfirmed", "");
        }
        return !withholds;
    }

    void emitRecord(String event, ConsumerRecord<String, String> r) {
        emit(event, r.topic() + " " + r.partition() + " " + r.offset() + " " + r.value());
    }

    /** Repeats a poll until it returns false or the client is stopped. */
    void receive(BooleanSupplier poll) throws InterruptedException {
        while (!stopping) {
            try {
                if (!poll.getAsBoolean()) {
                    return;
                }
            } catch (KafkaException | IllegalStateException e) {
                warn(e);
                emit("unconfirmed", "");
            }
            Thread.sleep(INTERVAL_MS);
        }
    }
}
