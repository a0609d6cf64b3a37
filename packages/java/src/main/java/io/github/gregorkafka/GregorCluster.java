package io.github.gregorkafka;

import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.stream.Collectors;

/**
 * A running Kafka cluster on loopback ports. Its processes and data are removed by {@link #close}, or when the JVM
 * ends in any way.
 *
 * <p>All methods are thread-safe, and throw {@link GregorException} if they fail. An interrupted call throws it too and
 * keeps the thread's interrupt status; its request still takes effect.
 */
public final class GregorCluster implements AutoCloseable {
    private final Launcher launcher;
    private final Map<?, ?> ready;

    private GregorCluster(Launcher launcher, Map<?, ?> ready) {
        this.launcher = launcher;
        this.ready = ready;
    }

    /** Returns a builder for one node, without topics or a schema registry. */
    public static Builder builder() {
        return new Builder();
    }

    /** Returns the value for a client's {@code bootstrap.servers}. Restarts do not change it. */
    public String bootstrapServers() {
        return (String) ready.get("bootstrapServers");
    }

    /** Returns the bootstrap servers of the listener with a name, such as {@code SSL}. */
    public String bootstrapServers(String listener) {
        Map<?, ?> listeners = (Map<?, ?>) ready.get("listeners");
        if (!listeners.containsKey(listener)) {
            throw new GregorException("there is no listener " + listener + "; the listeners are " + listeners.keySet());
        }
        return (String) listeners.get(listener);
    }

    /** Returns the PEM certificate that clients must trust. It needs a listener with TLS. */
    public Path caFile() {
        return tlsFile("caFile");
    }

    /** Returns a PEM file with the key and the certificate of the user {@code CN=client}. It needs a listener with TLS. */
    public Path clientCertFile() {
        return tlsFile("clientCertFile");
    }

    private Path tlsFile(String field) {
        if (!ready.containsKey(field)) {
            throw new GregorException("the cluster has created no certificates; build it with tls(true)");
        }
        return Path.of((String) ready.get(field));
    }

    /** Returns the value for a client's {@code schema.registry.url}. It needs {@link Builder#registry}. */
    public String registryUrl() {
        if (!ready.containsKey("registryUrl")) {
            throw new GregorException("the schema registry is off; build the cluster with registry(true)");
        }
        return (String) ready.get("registryUrl");
    }

    /** Returns the cluster ID that clients see. */
    public String clusterId() {
        return (String) ready.get("clusterId");
    }

    /** Creates a topic with the broker's defaults; see {@link #createTopic(GregorTopic)}. */
    public void createTopic(String name) {
        createTopic(GregorTopic.named(name));
    }

    /** Creates a topic and waits until its partitions have leaders. It fails if the topic exists. */
    public void createTopic(GregorTopic topic) {
        launcher.request(Map.of("action", "createTopics", "topics", topic.toRequest()));
    }

    /** Returns the node with an ID. By default, IDs begin at 1. */
    public Node node(int id) {
        return new Node(id);
    }

    /** Restarts all nodes with their data, and waits until they serve. */
    public void restart() {
        launcher.request(Map.of("action", "restart"));
    }

    /** Returns the log of all nodes. It is available until the cluster is closed. */
    public String log() {
        return logFile().read(0);
    }

    /** Kills the nodes and removes their data, even if the thread is interrupted. Further calls do nothing. */
    @Override
    public void close() {
        launcher.close();
    }

    LogFile logFile() {
        return new LogFile((String) ready.get("logFile"));
    }

    /** One process of the cluster. It keeps its address and data while it is down. */
    public final class Node {
        private final int id;

        private Node(int id) {
            this.id = id;
        }

        /** Shuts the node down cleanly, unless it is down. */
        public void stop() {
            request("stop");
        }

        /** Ends the node as a crash would, unless it is down. */
        public void kill() {
            request("kill");
        }

        /** Starts the node unless it runs. Waits until it is in sync, except while a majority of nodes is down. */
        public void start() {
            request("start");
        }

        /** Stops the node and starts it again. */
        public void restart() {
            request("restart");
        }

        private void request(String action) {
            launcher.request(Map.of("action", action, "node", id));
        }
    }

    /** The options of a cluster. A builder can start any number of clusters. */
    public static final class Builder {
        private final Map<String, Object> settings = new LinkedHashMap<>();
        private final Map<String, Object> topics = new LinkedHashMap<>();
        private final Map<String, Object> users = new LinkedHashMap<>();
        private final List<String> acls = new ArrayList<>();
        private final Map<String, Object> fields = new LinkedHashMap<>(); // the other ones of the request; the values are immutable

        private Builder() {
        }

        /** Sets the number of nodes. The default is 1, or the number of ports or node IDs. */
        public Builder nodes(int count) {
            return field("nodes", count);
        }

        /** Sets the port of each node. The default is free ports. */
        public Builder ports(int... ports) {
            return field("ports", Arrays.stream(ports).boxed().collect(Collectors.toUnmodifiableList()));
        }

        /** Sets the ID of each node. The default is 1, 2 and so on. */
        public Builder nodeIds(int... ids) {
            return field("nodeIds", Arrays.stream(ids).boxed().collect(Collectors.toUnmodifiableList()));
        }

        /** Replaces the default listener, for example with {@code "PLAINTEXT", "SSL://localhost:9093"}. */
        public Builder listeners(String... listeners) {
            return field("listeners", List.of(listeners));
        }

        /** Turns encryption on or off; see {@link GregorCluster#caFile}. */
        public Builder tls(boolean enabled) {
            return field("tls", enabled);
        }

        /** Requires SASL, and adds a user for PLAIN and SCRAM. */
        public Builder user(String name, String password) {
            users.put(name, Objects.requireNonNull(password, name));
            return this;
        }

        /** Allows only what the ACLs allow, and adds a rule such as {@code "alice read,write topic:orders"}. */
        public Builder acl(String rule) {
            acls.add(Objects.requireNonNull(rule, "rule"));
            return this;
        }

        /** Serves the schema registry on a port. */
        public Builder registryPort(int port) {
            return field("registryPort", port);
        }

        /** Turns the schema registry on or off. */
        public Builder registry(boolean enabled) {
            return field("registry", enabled);
        }

        /** Sets a broker config, such as {@code num.partitions}. The value is a string, number or boolean. */
        public Builder setting(String key, Object value) {
            settings.put(key, Objects.requireNonNull(value, key));
            return this;
        }

        /** Adds a topic with the broker's defaults. */
        public Builder topic(String name) {
            return topic(GregorTopic.named(name));
        }

        /** Adds a topic. */
        public Builder topic(GregorTopic topic) {
            topics.putAll(topic.toRequest());
            return this;
        }

        /** Starts a cluster, and waits until it serves its topics. */
        public GregorCluster start() {
            Launcher launcher = new Launcher(Binary.locate());
            try {
                return new GregorCluster(launcher, launcher.request(request()));
            } catch (RuntimeException e) {
                launcher.close();
                throw e;
            }
        }

        private Builder field(String name, Object value) {
            fields.put(name, value);
            return this;
        }

        private Map<String, Object> request() {
            Map<String, Object> request = new LinkedHashMap<>(fields);
            request.putAll(Map.of("action", "create", "settings", settings, "topics", topics));
            if (!users.isEmpty()) {
                request.put("users", users);
            }
            if (!acls.isEmpty()) {
                request.put("acls", acls);
            }
            return request;
        }

        Builder copy() {
            Builder copy = new Builder();
            copy.fields.putAll(fields);
            copy.users.putAll(users);
            copy.acls.addAll(acls);
            copy.settings.putAll(settings);
            copy.topics.putAll(topics);
            return copy;
        }
    }
}
