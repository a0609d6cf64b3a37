import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedReader;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.client.CachedSchemaRegistryClient;
import org.apache.flink.avro.shaded.org.apache.avro.Schema;
import org.apache.flink.avro.shaded.org.apache.avro.generic.GenericData;
import org.apache.flink.avro.shaded.org.apache.avro.generic.GenericDatumReader;
import org.apache.flink.avro.shaded.org.apache.avro.generic.GenericDatumWriter;
import org.apache.flink.avro.shaded.org.apache.avro.io.DecoderFactory;
import org.apache.flink.avro.shaded.org.apache.avro.io.EncoderFactory;
import org.apache.flink.formats.avro.registry.confluent.ConfluentSchemaRegistryCoder;

/**
 * Apache Flink's format avro-confluent as a driver. It calls the registry with Confluent's Java client.
 * conformance/registry/driver.go describes the protocol.
 */
public class FlinkDriver {
    private static final ObjectMapper JSON = new ObjectMapper();

    public static void main(String[] args) throws IOException {
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line; (line = in.readLine()) != null; ) {
            JsonNode request = JSON.readTree(line);
            String subject = request.get("topic").asText() + "-" + request.get("part").asText();
            ConfluentSchemaRegistryCoder coder = new ConfluentSchemaRegistryCoder(subject, new CachedSchemaRegistryClient(args[0], 10));
            Map<String, Object> response;
            try {
                response = request.has("value") ? Map.of("payload", serialize(coder, request)) : Map.of("value", deserialize(coder, request));
            } catch (IOException | RuntimeException e) {
                response = Map.of("error", e + ", caused by " + e.getCause());
            }
            System.out.write(JSON.writeValueAsBytes(response));
            System.out.println();
        }
    }

    private static byte[] serialize(ConfluentSchemaRegistryCoder coder, JsonNode request) throws IOException {
        Schema.Parser parser = new Schema.Parser();
        for (JsonNode reference : request.get("references")) {
            parser.parse(reference.get("schema").asText());
        }
        Schema schema = parser.parse(request.get("schema").asText());
        ByteArrayOutputStream out = new ByteArrayOutputStream();
        coder.writeSchema(schema, out);
        new GenericDatumWriter<>(schema).write(datum(schema, request.get("value")), EncoderFactory.get().directBinaryEncoder(out, null));
        return out.toByteArray();
    }

    private static JsonNode deserialize(ConfluentSchemaRegistryCoder coder, JsonNode request) throws IOException {
        ByteArrayInputStream in = new ByteArrayInputStream(request.get("payload").binaryValue());
        Schema schema = coder.readSchema(in);
        return JSON.readTree(new GenericDatumReader<>(schema).read(null, DecoderFactory.get().binaryDecoder(in, null)).toString());
    }

    /** Converts plain JSON. Every union must consist of null and one other type, in that order. */
    private static Object datum(Schema schema, JsonNode value) {
        switch (schema.getType()) {
            case RECORD:
                GenericData.Record record = new GenericData.Record(schema);
                schema.getFields().forEach(f -> record.put(f.pos(), datum(f.schema(), value.get(f.name()))));
                return record;
            case ARRAY:
                List<Object> items = new ArrayList<>();
                value.forEach(item -> items.add(datum(schema.getElementType(), item)));
                return items;
            case MAP:
                Map<String, Object> entries = new HashMap<>();
                value.properties().forEach(e -> entries.put(e.getKey(), datum(schema.getValueType(), e.getValue())));
                return entries;
            case UNION:
                return value.isNull() ? null : datum(schema.getTypes().get(1), value);
            case ENUM:
                return new GenericData.EnumSymbol(schema, value.asText());
            default:
                return value.isNumber() ? value.numberValue() : value.asText();
        }
    }
}
