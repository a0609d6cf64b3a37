import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.squareup.wire.schema.Field;
import com.squareup.wire.schema.Location;
import com.squareup.wire.schema.internal.parser.EnumElement;
import com.squareup.wire.schema.internal.parser.ExtendElement;
import com.squareup.wire.schema.internal.parser.FieldElement;
import com.squareup.wire.schema.internal.parser.GroupElement;
import com.squareup.wire.schema.internal.parser.MessageElement;
import com.squareup.wire.schema.internal.parser.OptionElement;
import com.squareup.wire.schema.internal.parser.ProtoFileElement;
import com.squareup.wire.schema.internal.parser.ProtoParser;
import com.squareup.wire.schema.internal.parser.RpcElement;
import com.squareup.wire.schema.internal.parser.TypeElement;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.function.Function;
import java.util.stream.Collectors;
import kotlin.ranges.IntRange;

/**
 * Parses the schema of each request with Square's Wire, as Confluent's Java clients do. The response's value is a .proto text of
 * what Wire has understood. Wire's own printer is not used, because it does not escape strings.
 * conformance/registry/driver.go describes the protocol.
 */
public class WireDriver {
    public static void main(String[] args) throws IOException {
        ObjectMapper json = new ObjectMapper();
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line; (line = in.readLine()) != null; ) {
            JsonNode request = json.readTree(line);
            Map<String, String> response;
            try {
                response = Map.of("value", file(ProtoParser.Companion.parse(Location.get(""), request.get("schema").asText())));
            } catch (RuntimeException e) {
                response = Map.of("error", e.toString());
            }
            System.out.write(json.writeValueAsBytes(response));
            System.out.println();
        }
    }

    private static <T> String join(Collection<T> items, String separator, Function<T, String> print) {
        return items.stream().map(print).collect(Collectors.joining(separator));
    }

    private static <T> String lines(Collection<T> items, Function<T, String> print) {
        return join(items, "", item -> print.apply(item) + "\n");
    }

    private static String file(ProtoFileElement f) {
        return (f.getSyntax() == null ? "" : "syntax = '" + f.getSyntax() + "';\n") + "package " + f.getPackageName() + ";\n"
            + lines(f.getImports(), path -> "import " + quote(path) + ";")
            + lines(f.getPublicImports(), path -> "import public " + quote(path) + ";")
            + statements(f.getOptions()) + lines(f.getTypes(), WireDriver::type) + lines(f.getExtendDeclarations(), WireDriver::extend)
            + lines(f.getServices(), s -> "service " + s.getName() + " {\n" + statements(s.getOptions()) + lines(s.getRpcs(), WireDriver::rpc) + "}");
    }

    private static String type(TypeElement t) {
        String head = t.getName() + " {\n" + statements(t.getOptions()) + lines(t.getNestedTypes(), WireDriver::type);
        if (t instanceof EnumElement e) {
            return "enum " + head + lines(e.getReserveds(), r -> ranges("reserved", r.getValues()))
                + lines(e.getConstants(), c -> c.getName() + " = " + c.getTag() + inBrackets(options(c.getOptions())) + ";") + "}";
        }
        MessageElement m = (MessageElement) t;
        return "message " + head + lines(m.getFields(), WireDriver::field) + lines(m.getGroups(), WireDriver::group)
            + lines(m.getOneOfs(), o -> "oneof " + o.getName() + " {\n" + statements(o.getOptions()) + lines(o.getFields(), WireDriver::field) + "}")
            + lines(m.getReserveds(), r -> ranges("reserved", r.getValues())) + lines(m.getExtensions(), r -> ranges("extensions", r.getValues()))
            + lines(m.getExtendDeclarations(), WireDriver::extend) + "}";
    }

    private static String ranges(String keyword, List<Object> values) {
        return keyword + " " + join(values, ", ", v -> v instanceof IntRange r ? r.getFirst() + " to " + r.getLast() : value(v)) + ";";
    }

    private static String extend(ExtendElement e) {
        return "extend " + e.getName() + " {\n" + lines(e.getFields(), WireDriver::field) + "}";
    }

    private static String group(GroupElement g) {
        return label(g.getLabel()) + "group " + g.getName() + " = " + g.getTag() + " {\n" + lines(g.getFields(), WireDriver::field) + "}";
    }

    private static String rpc(RpcElement r) {
        return "rpc " + r.getName() + (r.getRequestStreaming() ? "(stream " : "(") + r.getRequestType() + ") returns "
            + (r.getResponseStreaming() ? "(stream " : "(") + r.getResponseType() + ") {\n" + statements(r.getOptions()) + "}";
    }

    private static String label(Field.Label label) {
        return label == null ? "" : label.name().toLowerCase(Locale.ROOT) + " ";
    }

    private static String field(FieldElement f) {
        List<String> options = new ArrayList<>(options(f.getOptions()));
        if (f.getJsonName() != null) {
            options.add("json_name = " + quote(f.getJsonName()));
        }
        if (f.getDefaultValue() != null) {
            options.add("default = " + (f.getType().matches("string|bytes") ? quote(f.getDefaultValue()) : f.getDefaultValue()));
        }
        return label(f.getLabel()) + f.getType() + " " + f.getName() + " = " + f.getTag() + inBrackets(options) + ";";
    }

    private static String statements(List<OptionElement> list) {
        return lines(options(list), option -> "option " + option + ";");
    }

    private static String inBrackets(List<String> options) {
        return options.isEmpty() ? "" : " " + options;
    }

    private static List<String> options(List<OptionElement> list) {
        return list.stream().map(WireDriver::option).toList();
    }

    private static String option(OptionElement o) {
        return (o.isParenthesized() ? "(" + o.getName() + ")" : o.getName()) + switch (o.getKind()) {
            case OPTION -> "." + option((OptionElement) o.getValue());
            case STRING, MAP, LIST -> " = " + value(o.getValue());
            default -> " = " + o.getValue();
        };
    }

    private static String value(Object v) {
        if (v instanceof Map<?, ?> map) {
            return "{" + join(map.entrySet(), ", ", e -> e.getKey() + ": " + value(e.getValue())) + "}";
        }
        if (v instanceof List<?> list) {
            return "[" + join(list, ", ", WireDriver::value) + "]";
        }
        if (v instanceof OptionElement.OptionPrimitive p) {
            return p.getValue().toString();
        }
        return v instanceof String s ? quote(s) : v.toString();
    }

    /** Wire reads an escaped byte as the character with that number. The generated files use 0xfe and 0xff only as bytes. */
    private static String quote(String s) {
        StringBuilder b = new StringBuilder("\"");
        for (char c : s.toCharArray()) {
            b.append(c < ' ' || c == '"' || c == '\\' || c == 0xfe || c == 0xff ? String.format("\\%03o", (int) c) : c);
        }
        return b + "\"";
    }
}
