import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Scanner;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.CloseOptions;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.Materialized;

/**
 * The Kafka Streams applications of the long run, which application.go describes. The arguments are those of program in
 * clients.go. The commands are "start SERVERS SEGMENT-MS" and "stop", and the event "ready" follows each.
 */
public class Sums {
    static final int KEYS = 30;

    public static void main(String[] args) {
        var config = new Properties();
        config.putAll(Map.of("security.protocol", "SASL_SSL", "ssl.truststore.type", "PEM", "ssl.truststore.location", args[1],
            "sasl.mechanism", "SCRAM-SHA-512", "sasl.jaas.config",
            "org.apache.kafka.common.security.scram.ScramLoginModule required username=\"%s\" password=\"%s\";".formatted(args[2], args[3])));
        config.putAll(Map.of("processing.guarantee", "exactly_once_v2", "commit.interval.ms", 1000, "statestore.cache.max.bytes", 0,
            "replication.factor", 3, "topic.min.insync.replicas", "2",
            "default.key.serde", Serdes.StringSerde.class, "default.value.serde", Serdes.StringSerde.class));
        var running = new ArrayList<KafkaStreams>();
        System.out.println("ready");
        for (var commands = new Scanner(System.in, StandardCharsets.UTF_8); commands.hasNextLine(); System.out.println("ready")) {
            String[] words = commands.nextLine().split(" ");
            if (words[0].equals("start")) {
                config.putAll(Map.of("bootstrap.servers", words[1], "topic.segment.ms", words[2]));
                List.of("classic", "streams").forEach(protocol -> running.add(start(protocol, config)));
                continue;
            }
            for (var streams : running) {
                streams.close(CloseOptions.groupMembershipOperation(CloseOptions.GroupMembershipOperation.LEAVE_GROUP));
                streams.cleanUp();
            }
            running.clear();
        }
        Runtime.getRuntime().halt(0);
    }

    static KafkaStreams start(String protocol, Properties common) {
        var config = new Properties();
        config.putAll(common);
        config.putAll(Map.of("application.id", "streams." + protocol, "group.protocol", protocol));
        var builder = new StreamsBuilder();
        builder.<String, String>stream("streams.input")
            .groupBy((key, number) -> protocol + " " + Long.parseLong(number) % KEYS)
            .aggregate(() -> "0 0", (key, number, total) -> add(total.split(" "), number), Materialized.as("sums"))
            .toStream().to("streams.results");
        var streams = new KafkaStreams(builder.build(), config);
        streams.setUncaughtExceptionHandler(e -> {
            e.printStackTrace();
            System.out.println("rejected " + e.toString().replace('\n', ' '));
            return StreamThreadExceptionResponse.SHUTDOWN_CLIENT;
        });
        streams.start();
        return streams;
    }

    static String add(String[] total, String number) {
        return (Long.parseLong(total[0]) + 1) + " " + (Long.parseLong(total[1]) + Long.parseLong(number));
    }
}
