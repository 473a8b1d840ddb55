import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.spark.api.java.function.VoidFunction2;
import org.apache.spark.sql.Dataset;
import org.apache.spark.sql.Row;
import org.apache.spark.sql.SparkSession;
import org.apache.spark.sql.streaming.Trigger;

/** Answers each line {"sql", "appendTo"?, "hold"?} or {"stream", "options", "sink"?, "column"} with a line {"ok": rows of strings} or {"error"}. */
public class SparkJobs {
  private static final PrintStream answers = System.out;
  private static final BufferedReader commands = new BufferedReader(new InputStreamReader(System.in));
  private static volatile boolean mustHold;

  public static void main(String[] args) throws Exception {
    System.setOut(System.err);
    SparkSession spark = SparkSession.builder().getOrCreate();
    ObjectMapper json = new ObjectMapper();
    for (String line; (line = commands.readLine()) != null; ) {
      JsonNode command = json.readTree(line);
      mustHold = command.path("hold").asBoolean();
      Map<String, Object> answer;
      try {
        answer = Map.of("ok", command.has("sql") ? executed(spark, command) : streamed(spark, command));
      } catch (Exception error) {
        answer = Map.of("error", error.toString());
      }
      answers.println(json.writeValueAsString(answer));
    }
    System.exit(0);
  }

  /** Log stores call this before a commit. The first commit of a command with "hold" waits for a line. */
  static void hold() throws IOException {
    if (!mustHold) return;
    mustHold = false;
    answers.println("{\"isHeld\":true}");
    commands.readLine();
  }

  private static List<List<String>> executed(SparkSession spark, JsonNode command) {
    Dataset<Row> result = spark.sql(command.get("sql").asText());
    if (!command.has("appendTo")) return rowsOf(result);
    result.write().format("delta").mode("append").option("mergeSchema", true).save(command.get("appendTo").asText());
    return List.of();
  }

  private static List<List<String>> streamed(SparkSession spark, JsonNode command) throws Exception {
    List<List<String>> rows = new ArrayList<>();
    spark.readStream()
        .format("delta")
        .options(optionsOf(command.get("options")))
        .load(command.get("stream").asText())
        .selectExpr(command.get("column").asText())
        .writeStream()
        .options(optionsOf(command.path("sink")))
        .trigger(Trigger.AvailableNow())
        .foreachBatch((VoidFunction2<Dataset<Row>, Long>) (batch, number) -> rows.addAll(rowsOf(batch)))
        .start()
        .awaitTermination();
    return rows;
  }

  private static Map<String, String> optionsOf(JsonNode object) {
    Map<String, String> options = new HashMap<>();
    object.fieldNames().forEachRemaining(name -> options.put(name, object.get(name).asText()));
    return options;
  }

  private static List<List<String>> rowsOf(Dataset<Row> result) {
    List<List<String>> rows = new ArrayList<>();
    for (Row row : result.collectAsList()) {
      List<String> cells = new ArrayList<>();
      for (int i = 0; i < row.length(); i++) cells.add(String.valueOf(row.get(i)));
      rows.add(cells);
    }
    return rows;
  }
}
