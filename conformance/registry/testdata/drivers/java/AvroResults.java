import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.Set;
import java.util.TreeSet;
import org.apache.avro.Schema;
import org.apache.avro.SchemaCompatibility;

/**
 * Reads lines of a reader's schema, a tab and a writer's schema. For each it prints three columns: "compatible" or the
 * types of the incompatibilities, and Avro's text of each schema. If a schema is invalid, it prints "invalid" and why.
 */
public class AvroResults {
    public static void main(String[] args) throws IOException {
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line; (line = in.readLine()) != null; ) {
            String[] texts = line.split("\t");
            Schema reader, writer;
            try {
                reader = new Schema.Parser().parse(texts[0]);
                writer = new Schema.Parser().parse(texts[1]);
            } catch (RuntimeException e) {
                System.out.println("invalid\t" + e.toString().replaceAll("\\s", " ") + "\t");
                continue;
            }
            System.out.println(compare(reader, writer) + "\t" + reader + "\t" + writer);
        }
    }

    private static String compare(Schema reader, Schema writer) {
        Set<String> types = new TreeSet<>();
        try {
            SchemaCompatibility.checkReaderWriterCompatibility(reader, writer).getResult().getIncompatibilities()
                .forEach(i -> types.add(i.getType().name()));
        } catch (RuntimeException e) { // a field and its aliases match several fields of the writer
            return "ambiguous";
        }
        return types.isEmpty() ? "compatible" : String.join(",", types);
    }
}
