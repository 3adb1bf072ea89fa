// An application with the Java clients. hosts/applications.ts describes what it does and prints.
//
//   ConnectedClient BOOTSTRAP TOPIC PARTITIONS INTERVAL_MS [KEY=VALUE...]
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

public class ConnectedClient {
  final String topic;
  final int partitions;
  final long intervalMs;
  /** Counts the lines on stdin. */
  volatile int askedCommits;
  private final Map<String, Object> common = new HashMap<>();

  interface Work {
    void run() throws Exception;
  }

  ConnectedClient(String[] args) {
    topic = args[1];
    partitions = Integer.parseInt(args[2]);
    intervalMs = Long.parseLong(args[3]);
    common.put("bootstrap.servers", args[0]);
    for (int i = 4; i < args.length; i++) common.put(args[i].split("=")[0], args[i].split("=", 2)[1]);
  }

  public static void main(String[] args) {
    new ConnectedClient(args).start();
  }

  void start() {
    startRole("producer", this::produce);
    startRole("consumer", () -> consume("consumer", Map.of()));
    startRole("stdin", () -> {
      new BufferedReader(new InputStreamReader(System.in)).lines().forEach(line -> askedCommits++);
      System.exit(0);
    });
  }

  Map<String, Object> settings(Map<String, ?> own) {
    var settings = new HashMap<>(common);
    settings.putAll(own);
    return settings;
  }

  private void produce() throws InterruptedException {
    var producer = new KafkaProducer<>(settings(Map.of()), new StringSerializer(), new StringSerializer());
    for (; ; Thread.sleep(intervalMs)) {
      for (int partition = 0; partition < partitions; partition++) {
        var record = new ProducerRecord<>(topic, partition, System.currentTimeMillis(), "", "");
        producer.send(record, (placed, error) -> {
          if (error == null) sayDone("producer", record.partition(), record.timestamp());
          else say("error", "producer", error);
        });
      }
    }
  }

  void consume(String role, Map<String, ?> own) {
    var settings = settings(own);
    settings.put("group.id", topic + "-" + role);
    var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
    consumer.subscribe(List.of(topic), new ConsumerRebalanceListener() {
      public void onPartitionsAssigned(Collection<TopicPartition> assigned) {}

      public void onPartitionsRevoked(Collection<TopicPartition> revoked) {
        say("error", role, "its partitions were revoked or lost");
      }
    });
    for (int commits = 0; ; ) {
      for (var record : consumer.poll(Duration.ofSeconds(1))) sayDone(role, record.partition(), record.timestamp());
      if (commits == askedCommits) continue;
      commits++;
      consumer.commitSync();
      say("committed", role, "");
    }
  }

  static void startRole(String role, Work work) {
    new Thread(() -> {
      try {
        work.run();
      } catch (Exception error) {
        say("ended", role, error);
      }
    }).start();
  }

  static void sayDone(String role, int partition, long madeMs) {
    say("done", role, partition + " " + madeMs + " " + System.currentTimeMillis());
  }

  static void say(String word, String role, Object text) {
    System.out.println(word + " " + role + " " + text.toString().replace('\n', ' '));
  }
}
