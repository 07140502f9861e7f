import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import org.apache.avro.Schema;
import org.apache.avro.SchemaCompatibility;
import org.apache.avro.generic.GenericData;
import org.apache.avro.generic.GenericDatumReader;
import org.apache.avro.generic.GenericDatumWriter;
import org.apache.avro.io.DecoderFactory;
import org.apache.avro.io.EncoderFactory;

/** Answers the questions of java.rs. Both files have one JSON object on each line. */
public class Oracle {
    private static final ObjectMapper JSON = new ObjectMapper();

    public static void main(String[] files) throws IOException {
        try (var questions = Files.newBufferedReader(Path.of(files[0]));
                var answers = Files.newBufferedWriter(Path.of(files[1]))) {
            for (String line; (line = questions.readLine()) != null; ) {
                answers.write(answer(JSON.readTree(line)) + "\n");
            }
        }
    }

    private static ObjectNode answer(JsonNode question) {
        var answer = JSON.createObjectNode();
        var reader = parse(question.get("reader"), answer.putObject("reader"));
        var writer = parse(question.get("writer"), answer.putObject("writer"));
        if (reader == null || writer == null) {
            return answer;
        }
        var rules = answer.putArray("rules");
        var result = SchemaCompatibility.checkReaderWriterCompatibility(reader, writer).getResult();
        result.getIncompatibilities().forEach(problem -> rules.add(problem.getType().name()));
        if (!question.get("payload").isNull()) {
            answer.put("json", decode(writer, question.get("payload")));
        }
        return answer;
    }

    /** Notes the schema's text, or else why it is refused, and then returns null. */
    @SuppressWarnings("deprecation")
    private static Schema parse(JsonNode side, ObjectNode answer) {
        try {
            var parser = new Schema.Parser();
            var imports = new ArrayList<Schema>();
            side.get("imports").forEach(text -> imports.add(parser.parse(text.asText())));
            var schema = parser.parse(side.get("text").asText());
            answer.put("text", imports.isEmpty() ? schema.toString() : schema.toString(imports, false));
            return schema;
        } catch (RuntimeException refusal) {
            answer.put("error", refusal.toString());
            return null;
        }
    }

    /** The payload in Avro's JSON encoding, or the error, which is no JSON. */
    private static String decode(Schema schema, JsonNode payload) {
        try {
            var data = new GenericData().setFastReaderEnabled(false);
            var decoder = DecoderFactory.get().binaryDecoder(payload.binaryValue(), null);
            var value = new GenericDatumReader<>(schema, schema, data).read(null, decoder);
            var output = new ByteArrayOutputStream();
            // The encoder drops an empty record at the very end, so the value goes into an array.
            var array = Schema.createArray(schema);
            var encoder = EncoderFactory.get().jsonEncoder(array, output);
            new GenericDatumWriter<>(array, data).write(Collections.singletonList(value), encoder);
            encoder.flush();
            var text = output.toString(StandardCharsets.UTF_8);
            return text.substring(1, text.length() - 1);
        } catch (IOException | RuntimeException failure) {
            return failure.toString();
        }
    }
}
