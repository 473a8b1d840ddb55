import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Clients BROKERS CLIENT...: runs clients of workloads.ts, and prints the lines of history.ts. */
public record Clients(String brokers, String name, List<String> topics) {
  public static void main(String[] args) {
    Thread.setDefaultUncaughtExceptionHandler((thread, error) -> {
      error.printStackTrace();
      System.exit(1);
    });
    for (int i = 1; i < args.length; i++) {
      String[] words = args[i].split(":");
      var client = new Clients(args[0], words[1], List.of(words[2].split(",")));
      Runnable role = switch (words[0]) {
        case "idempotent" -> client::produce;
        case "transactional" -> client::transact;
        case "group" -> () -> client.consume(words[3]);
        default -> throw new IllegalArgumentException(args[i]);
      };
      new Thread(role).start();
    }
  }

  void produce() {
    var producer = producer(Map.of());
    for (int number = 0; ; number++) {
      awaitBeat();
      for (var record : announce(number)) {
        producer.send(record, (stored, error) -> say(error == null ? "acked" : "error", error == null ? record.value() : error));
      }
    }
  }

  void transact() {
    for (int number = 0; ; awaitBeat()) {
      var producer = producer(Map.of("transactional.id", name));
      try {
        producer.initTransactions();
        while (true) {
          var records = announce(number++);
          producer.beginTransaction();
          records.forEach(producer::send);
          producer.flush();
          records.forEach(record -> say("held", record.value()));
          awaitBeat();
          records.forEach(record -> say("resumed", record.value()));
          producer.commitTransaction();
          records.forEach(record -> say("acked", record.value()));
        }
      } catch (KafkaException error) {
        say("error", error);
        producer.close(Duration.ZERO);
      }
    }
  }

  void consume(String group) {
    var config = config(Map.of("group.id", group, "auto.offset.reset", "earliest"));
    var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
    consumer.subscribe(topics);
    while (true) {
      try {
        for (var record : consumer.poll(Duration.ofSeconds(1))) say("read", record.value().split(" ")[0]);
      } catch (KafkaException error) {
        say("error", error);
        awaitBeat();
      }
    }
  }

  List<ProducerRecord<String, String>> announce(int number) {
    var records = topics.stream().map(topic -> new ProducerRecord<>(topic, name, name + "/" + topic + "/" + number)).toList();
    records.forEach(record -> say("sent", record.value()));
    return records;
  }

  KafkaProducer<String, String> producer(Map<String, Object> more) {
    return new KafkaProducer<>(config(more), new StringSerializer(), new StringSerializer());
  }

  Map<String, Object> config(Map<String, Object> more) {
    var config = new HashMap<>(more);
    config.putAll(Map.of("bootstrap.servers", brokers, "client.id", name));
    return config;
  }

  void say(String event, Object text) {
    System.out.println(System.currentTimeMillis() + " " + name + " " + event + " " + text.toString().replace('\n', ' '));
  }

  static void awaitBeat() {
    long beat = (System.currentTimeMillis() / 2000 + 1) * 2000;
    while (System.currentTimeMillis() < beat) LockSupport.parkUntil(beat);
  }
}
