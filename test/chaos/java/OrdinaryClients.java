// An application with the Java clients. ordinary-days/application.ts describes its roles and its lines.
//
//   OrdinaryClients BOOTSTRAP NAME MEMORY_LAG_MS BUCKET_LAG_MS
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ThreadLocalRandom;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

public class OrdinaryClients {
  record Offer(String id, int bytes) {}

  interface Work {
    void run(String role) throws Exception;
  }

  static String bootstrap;
  static String name;
  static volatile boolean isHurried;
  static final Map<String, BlockingQueue<Offer>> offers = new HashMap<>();

  public static void main(String[] args) {
    bootstrap = args[0];
    name = args[1];
    for (var role : List.of("producer", "tuned-producer", "transactions", "commits")) offers.put(role, new LinkedBlockingQueue<>());
    start("producer", role -> produce(role, "plain", Map.of()));
    start("tuned-producer", role -> produce(role, "bulk", Map.of("batch.size", 512 * 1024, "linger.ms", 200)));
    start("transactions", OrdinaryClients::transact);
    start("commits", OrdinaryClients::commit);
    start("consumer", role -> consume(role, "plain", 0, Map.of()));
    start("tuned-consumer", role -> consume(role, "bulk", 0, Map.of("fetch.min.bytes", 200_000)));
    start("from-memory", role -> consume(role, "bulk", Long.parseLong(args[2]), Map.of()));
    start("from-bucket", role -> consume(role, "bulk", Long.parseLong(args[3]), Map.of("fetch.min.bytes", 200_000)));
    start("read-committed", role -> consume(role, "transactions", 0, Map.of("isolation.level", "read_committed")));
    new BufferedReader(new InputStreamReader(System.in)).lines().map(line -> line.split(" ")).forEach(words -> {
      if (words[0].equals("hurry")) isHurried = true;
      else offers.get(words[0]).add(new Offer(words[1], Integer.parseInt(words[2])));
    });
    System.exit(0);
  }

  static KafkaProducer<String, byte[]> openProducer(Map<String, ?> own) {
    var settings = new HashMap<String, Object>(own);
    settings.put("bootstrap.servers", bootstrap);
    return new KafkaProducer<>(settings, new StringSerializer(), new ByteArraySerializer());
  }

  static KafkaConsumer<String, byte[]> openConsumer(String role, String topic, Map<String, ?> own) {
    var settings = new HashMap<String, Object>(own);
    settings.putAll(Map.of("bootstrap.servers", bootstrap, "group.id", name + "-" + role));
    settings.putAll(Map.of("group.instance.id", "only", "auto.offset.reset", "earliest"));
    var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new ByteArrayDeserializer());
    consumer.subscribe(List.of(name + "-" + topic));
    return consumer;
  }

  static ProducerRecord<String, byte[]> makeRecord(String topic, Offer offer) {
    var value = new byte[offer.bytes];
    ThreadLocalRandom.current().nextBytes(value);
    return new ProducerRecord<>(name + "-" + topic, offer.id, value);
  }

  static void produce(String role, String topic, Map<String, ?> own) throws InterruptedException {
    var producer = openProducer(own);
    for (; ; ) {
      var offer = offers.get(role).take();
      producer.send(makeRecord(topic, offer), (placed, error) -> say(error == null ? "done" : "error", role, error == null ? offer.id : error));
    }
  }

  static List<Offer> takeAll(String role) throws InterruptedException {
    var taken = new ArrayList<>(List.of(offers.get(role).take()));
    offers.get(role).drainTo(taken);
    return taken;
  }

  static void transact(String role) throws InterruptedException {
    var producer = openProducer(Map.of("transactional.id", name));
    producer.initTransactions();
    for (; ; ) {
      var taken = takeAll(role);
      producer.beginTransaction();
      for (var offer : taken) producer.send(makeRecord("transactions", offer));
      producer.commitTransaction();
      for (var offer : taken) say("done", role, offer.id);
    }
  }

  static void commit(String role) throws InterruptedException {
    var consumer = openConsumer(role, "plain", Map.of("enable.auto.commit", false));
    while (consumer.assignment().isEmpty()) consumer.poll(Duration.ofMillis(100));
    for (; ; ) {
      var taken = takeAll(role);
      consumer.poll(Duration.ZERO);
      consumer.commitSync(Map.of(new TopicPartition(name + "-plain", 0), new OffsetAndMetadata(0)));
      for (var offer : taken) say("done", role, offer.id);
    }
  }

  static void consume(String role, String topic, long lagMs, Map<String, ?> own) throws InterruptedException {
    var consumer = openConsumer(role, topic, own);
    for (; ; ) {
      for (var record : consumer.poll(Duration.ofSeconds(1))) {
        for (long leftMs; !isHurried && (leftMs = record.timestamp() + lagMs - System.currentTimeMillis()) > 0; ) Thread.sleep(Math.min(leftMs, 500));
        say("done", role, record.key());
      }
    }
  }

  static void start(String role, Work work) {
    new Thread(() -> {
      try {
        work.run(role);
      } catch (Exception error) {
        say("error", role, error);
      }
    }).start();
  }

  static void say(String word, String role, Object text) {
    System.out.println(word + " " + role + " " + text.toString().replace('\n', ' '));
  }
}
