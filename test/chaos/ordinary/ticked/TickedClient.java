// A client with Java. ../ticked-clients.ts describes its arguments and its lines.
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

public class TickedClient {
  static final Map<String, Object> settings = new HashMap<>();
  static final BlockingQueue<String> ticks = new LinkedBlockingQueue<>();

  public static void main(String[] args) throws InterruptedException {
    String mode = args[1], name = args[2], topic = args[4];
    settings.putAll(Map.of("bootstrap.servers", args[3], "security.protocol", "SASL_SSL", "sasl.mechanism", "SCRAM-SHA-512"));
    settings.putAll(Map.of("ssl.truststore.type", "PEM", "ssl.truststore.location", args[6]));
    var module = "org.apache.kafka.common.security.scram.ScramLoginModule required username=\"%s\" password=\"%s\";";
    settings.put("sasl.jaas.config", module.formatted(args[7], args[8]));
    new Thread(() -> {
      new BufferedReader(new InputStreamReader(System.in)).lines().forEach(ticks::add);
      System.exit(0);
    }).start();
    if (mode.equals("consumer")) consume(name, topic);
    else produce(mode, name, topic, Integer.parseInt(args[5]));
  }

  static void produce(String mode, String name, String topic, int partitions) throws InterruptedException {
    boolean isTransactional = mode.equals("transactional");
    if (mode.equals("unsequenced")) settings.put("enable.idempotence", false);
    if (isTransactional) settings.put("transactional.id", name);
    var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
    if (isTransactional) producer.initTransactions();
    for (; ; ) {
      var taken = new ArrayList<>(List.of(ticks.take()));
      ticks.drainTo(taken);
      if (isTransactional) producer.beginTransaction();
      for (var tick : taken) {
        for (int partition = 0; partition < partitions; partition++) {
          var record = partition + " " + tick;
          producer.send(
              new ProducerRecord<>(topic, partition, name, tick),
              (placed, error) -> say(error == null ? "done " + record : "failed " + record + " " + error));
        }
      }
      try {
        if (isTransactional) producer.commitTransaction();
      } catch (KafkaException error) {
        say("error " + error);
        producer.abortTransaction();
      }
    }
  }

  static void consume(String name, String topic) {
    settings.put("group.id", name);
    var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
    consumer.subscribe(List.of(topic));
    for (; ; ) {
      var records = consumer.poll(Duration.ofSeconds(1));
      try {
        if (!records.isEmpty()) consumer.commitSync();
      } catch (KafkaException error) {
        say("error " + error);
      }
      for (var record : records) say("done " + record.partition() + " " + record.value());
    }
  }

  static void say(String line) {
    System.out.println(line.replace('\n', ' '));
  }
}
