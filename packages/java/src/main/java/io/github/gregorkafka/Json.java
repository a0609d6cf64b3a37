package io.github.gregorkafka;

import static java.util.stream.Collectors.joining;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** The JSON of the launcher protocol. The JDK has no parser, and a library could conflict with the application's. */
final class Json {
    private static final Pattern LITERAL = Pattern.compile("true|false|null|-?[0-9][0-9.eE+-]*");

    private final String text;
    private int position;

    private Json(String text) {
        this.text = text;
    }

    /** Formats maps, lists, integers and booleans as such, and any other value as a string. */
    static String format(Object value) {
        return switch (value) {
            case Map<?, ?> map -> map.entrySet().stream()
                    .map(entry -> format(entry.getKey()) + ":" + format(entry.getValue())).collect(joining(",", "{", "}"));
            case List<?> list -> list.stream().map(Json::format).collect(joining(",", "[", "]"));
            case Integer _, Boolean _ -> value.toString();
            default -> value.toString().chars()
                    .mapToObj(c -> c < ' ' || c == '"' || c == '\\' ? String.format("\\u%04x", c) : String.valueOf((char) c))
                    .collect(joining("", "\"", "\""));
        };
    }

    /** Parses an object, or throws IllegalArgumentException. Numbers, booleans and null are returned as their text. */
    static Map<String, Object> parseObject(String text) {
        Json parser = new Json(text);
        parser.require(parser.accept('{'));
        Map<String, Object> object = parser.restOfObject();
        parser.require(text.substring(parser.position).isBlank());
        return object;
    }

    private Object value() {
        if (accept('{')) {
            return restOfObject();
        } else if (accept('[')) {
            return restOfArray();
        } else if (accept('"')) {
            return restOfString();
        }
        Matcher literal = LITERAL.matcher(text).region(position, text.length());
        require(literal.lookingAt());
        position = literal.end();
        return literal.group();
    }

    private Map<String, Object> restOfObject() {
        Map<String, Object> object = new HashMap<>();
        while (!accept('}')) {
            require((object.isEmpty() || accept(',')) && accept('"'));
            String key = restOfString();
            require(accept(':'));
            object.put(key, value());
        }
        return object;
    }

    private List<Object> restOfArray() {
        List<Object> array = new ArrayList<>();
        while (!accept(']')) {
            require(array.isEmpty() || accept(','));
            array.add(value());
        }
        return array;
    }

    private String restOfString() {
        StringBuilder string = new StringBuilder();
        for (char c = next(); c != '"'; c = next()) {
            string.append(c == '\\' ? restOfEscape() : c);
        }
        return string.toString();
    }

    private char restOfEscape() {
        char c = next();
        if (c == 'u') {
            return (char) Integer.parseInt(new String(new char[] {next(), next(), next(), next()}), 16);
        }
        int index = "\"\\/bfnrt".indexOf(c);
        require(index >= 0);
        return "\"\\/\b\f\n\r\t".charAt(index);
    }

    /** Skips white space, and then the expected character if it follows. */
    private boolean accept(char expected) {
        char c = next();
        while (Character.isWhitespace(c)) {
            c = next();
        }
        if (c != expected) {
            position--;
        }
        return c == expected;
    }

    private char next() {
        require(position < text.length());
        return text.charAt(position++);
    }

    private void require(boolean valid) {
        if (!valid) {
            throw new IllegalArgumentException("invalid JSON at position " + position);
        }
    }
}
