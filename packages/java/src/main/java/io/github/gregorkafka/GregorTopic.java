package io.github.gregorkafka;

import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Objects;

/** An immutable description of a topic to create. An option that is not set has the broker's default. */
public final class GregorTopic {
    private final String name;
    private final Map<String, Object> options;
    private final Map<String, Object> configs;

    private GregorTopic(String name, Map<String, Object> options, Map<String, Object> configs) {
        this.name = name;
        this.options = options;
        this.configs = configs;
    }

    /** Describes a topic with the broker's defaults. */
    public static GregorTopic named(String name) {
        return new GregorTopic(Objects.requireNonNull(name, "name"), Map.of(), Map.of());
    }

    /** Returns a copy with this number of partitions. */
    public GregorTopic partitions(int count) {
        return new GregorTopic(name, with(options, "partitions", count), configs);
    }

    /** Returns a copy with this replication factor. */
    public GregorTopic replicas(int count) {
        return new GregorTopic(name, with(options, "replicas", count), configs);
    }

    /** Returns a copy with a topic config, such as {@code cleanup.policy}. The value is a string, number or boolean. */
    public GregorTopic config(String key, Object value) {
        return new GregorTopic(name, options, with(configs, key, Objects.requireNonNull(value, key)));
    }

    Map<String, Object> toRequest() {
        return Map.of(name, with(options, "configs", configs));
    }

    private static Map<String, Object> with(Map<String, Object> map, String key, Object value) {
        Map<String, Object> copy = new LinkedHashMap<>(map);
        copy.put(key, value);
        return copy;
    }
}
