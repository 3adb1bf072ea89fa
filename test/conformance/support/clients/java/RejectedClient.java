import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** A client that a full broker rejects (test/chaos/client-state/rejected-clients.ts): ACTION BOOTSTRAP TOPIC NAME. */
public class RejectedClient {
  public static void main(String[] args) throws Exception {
    while (true) {
      System.out.println("trying");
      try {
        attempt(args[0], args[1], args[2], args[3]);
        System.out.println("done");
        return;
      } catch (Exception error) {
        System.out.println("error " + error);
        Thread.sleep(1000);
      }
    }
  }

  static void attempt(String action, String bootstrap, String topic, String name) throws Exception {
    Map<String, Object> settings = new HashMap<>(Map.of("bootstrap.servers", bootstrap, "client.id", "shared"));
    if (action.equals("subscribe") || action.equals("assign")) {
      settings.putAll(Map.of("group.id", name, "auto.offset.reset", "earliest"));
      try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
        if (action.equals("assign")) consumer.assign(List.of(new TopicPartition(topic, 0)));
        else consumer.subscribe(List.of(topic));
        while (consumer.poll(Duration.ofMillis(200)).isEmpty()) {}
        System.out.println("read");
        consumer.commitSync();
      }
      return;
    }
    boolean isTransactional = action.equals("transact");
    if (isTransactional) settings.put("transactional.id", name);
    try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
      if (isTransactional) {
        producer.initTransactions();
        producer.beginTransaction();
      }
      producer.send(new ProducerRecord<>(topic, name)).get();
      if (isTransactional) producer.commitTransaction();
    }
  }
}
