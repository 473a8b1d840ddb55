import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedReader;
import java.io.File;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Future;
import java.util.zip.CRC32;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** The application of Kafka's Java client (applications.ts). */
public class WithJava {
    static final ObjectMapper JSON = new ObjectMapper();

    public static void main(String[] args) throws Exception {
        var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line; (line = input.readLine()) != null; ) {
            JsonNode job = JSON.readTree(line);
            new Thread(() -> run(job)).start();
        }
        System.exit(0);
    }

    static void run(JsonNode job) {
        Map<String, Object> outcome = new HashMap<>(Map.of("id", job.get("id")));
        try {
            outcome.putAll(job.get("role").asText().equals("produce") ? produce(job) : consume(job));
        } catch (Throwable error) {
            outcome.put("error", error + ", caused by " + error.getCause());
        }
        System.out.println(JSON.valueToTree(outcome).toString());
    }

    static Map<String, Object> configOf(JsonNode job) {
        Map<String, Object> config = new HashMap<>();
        config.put("bootstrap.servers", job.get("address").asText());
        config.put("client.id", job.get("name").asText());
        for (var setting : job.get("settings").properties()) {
            if (!setting.getKey().startsWith("app.")) config.put(setting.getKey(), setting.getValue().asText());
        }
        return config;
    }

    static Map<String, Object> produce(JsonNode job) throws Exception {
        JsonNode calls = JSON.readTree(new File(job.get("file").asText()));
        boolean hasTransactions = job.get("settings").has("app.transactions");
        var config = configOf(job);
        if (hasTransactions) config.put("transactional.id", job.get("name").asText());
        long startedMs = System.currentTimeMillis();
        try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
            if (hasTransactions) producer.initTransactions();
            List<Future<?>> sent = new ArrayList<>();
            for (JsonNode call : calls) {
                if (hasTransactions) producer.beginTransaction();
                for (JsonNode row : call.get("rows")) {
                    String topic = job.get("topics").get(row.get(0).asInt()).asText();
                    var record = new ProducerRecord<>(topic, row.get(1).asInt(), row.get(5).asLong(), row.get(2).textValue(), row.get(3).textValue());
                    if (!row.get(4).isNull()) record.headers().add("header", row.get(4).asText().getBytes(StandardCharsets.UTF_8));
                    sent.add(producer.send(record));
                }
                if (hasTransactions || job.get("settings").has("app.flush")) producer.flush();
                if (call.get("isAborted").asBoolean()) producer.abortTransaction();
                else if (hasTransactions) producer.commitTransaction();
                Thread.sleep(call.get("pauseMs").asLong());
            }
            for (Future<?> one : sent) one.get();
            return Map.of("startedMs", startedMs, "endedMs", System.currentTimeMillis());
        }
    }

    static Map<String, Object> consume(JsonNode job) {
        var config = configOf(job);
        config.put("group.id", job.get("name").asText());
        config.put("auto.offset.reset", "earliest");
        List<String> topics = new ArrayList<>();
        List<TopicPartition> partitions = new ArrayList<>();
        for (JsonNode topic : job.get("topics")) {
            topics.add(topic.asText());
            for (int i = 0; i < job.get("partitions").asInt(); i++) partitions.add(new TopicPartition(topic.asText(), i));
        }
        long startedMs = System.currentTimeMillis();
        try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            if (job.get("settings").has("app.assign")) consumer.assign(partitions);
            else consumer.subscribe(topics);
            List<Object> received = new ArrayList<>();
            var times = new HashSet<Long>();
            for (int left = job.get("count").asInt(); left > 0; ) {
                if (System.currentTimeMillis() > startedMs + job.get("timeoutMs").asLong()) throw new IllegalStateException(left + " records are missing");
                var records = consumer.poll(Duration.ofSeconds(1));
                for (var record : records) {
                    var header = record.headers().lastHeader("header");
                    String headerText = header == null ? null : new String(header.value(), StandardCharsets.UTF_8);
                    var checksum = new CRC32();
                    checksum.update((record.key() + "|" + record.value() + "|" + headerText + "|" + record.timestamp()).getBytes(StandardCharsets.UTF_8));
                    boolean isAborted = "aborted".equals(record.key());
                    received.add(List.of(topics.indexOf(record.topic()), record.partition(), record.offset(), checksum.getValue(), isAborted));
                    if (!isAborted && times.add(record.timestamp())) left--;
                }
                if (!records.isEmpty() && job.get("settings").has("app.commit")) consumer.commitSync();
            }
            return Map.of("startedMs", startedMs, "endedMs", System.currentTimeMillis(), "received", received);
        }
    }
}
