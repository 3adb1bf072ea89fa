import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** A client that a full broker rejects (test/chaos/client-state/rejected-clients.ts): ACTION BOOTSTRAP TOPIC NAME PROTOCOL. */
public class RejectedClient {
  interface Step {
    void run() throws Exception;
  }

  public static void main(String[] args) throws Exception {
    String action = args[0], topic = args[2], name = args[3], protocol = args[4];
    Map<String, Object> settings = new HashMap<>(Map.of("bootstrap.servers", args[1], "client.id", "shared"));
    System.out.println("trying");
    if (action.equals("produce") || action.equals("transact")) produce(settings, topic, name, action.equals("transact"));
    else if (protocol.equals("share")) share(settings, topic, name);
    else consume(settings, topic, name, protocol, action.equals("assign"));
    System.out.println("done");
    System.exit(0);
  }

  static void repeat(Step step) throws InterruptedException {
    while (true) {
      try {
        step.run();
        return;
      } catch (Exception error) {
        System.out.println("error " + error);
        Thread.sleep(1000);
      }
    }
  }

  static boolean print(ConsumerRecords<String, String> records) {
    records.forEach(record -> System.out.println("read " + record.value()));
    return !records.isEmpty();
  }

  static void consume(Map<String, Object> settings, String topic, String name, String protocol, boolean assigns) throws Exception {
    settings.putAll(Map.of("group.id", name, "group.protocol", protocol, "auto.offset.reset", "earliest"));
    var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
    if (assigns) consumer.assign(List.of(new TopicPartition(topic, 0)));
    else consumer.subscribe(List.of(topic));
    repeat(() -> {
      while (!print(consumer.poll(Duration.ofMillis(200)))) {}
    });
    repeat(consumer::commitSync);
  }

  static void share(Map<String, Object> settings, String topic, String name) throws Exception {
    settings.put("group.id", name);
    var consumer = new KafkaShareConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
    consumer.subscribe(List.of(topic));
    repeat(() -> {
      while (!print(consumer.poll(Duration.ofMillis(200)))) {}
    });
    repeat(consumer::commitSync);
  }

  static void produce(Map<String, Object> settings, String topic, String name, boolean isTransactional) throws Exception {
    if (isTransactional) settings.put("transactional.id", name);
    var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
    if (isTransactional) {
      repeat(producer::initTransactions);
      producer.beginTransaction();
    }
    repeat(() -> producer.send(new ProducerRecord<>(topic, name)).get());
    if (isTransactional) repeat(producer::commitTransaction);
  }
}
