import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** The Java client as a program of ../../echo-clients.ts, which describes the arguments and lines. */
public final class EchoClient {
  public static void main(String[] args) throws Exception {
    String bootstrap = args[0], topic = args[1], clientId = args[3], rack = args[4];
    List<TopicPartition> partitions = IntStream.range(0, Integer.parseInt(args[2])).mapToObj(p -> new TopicPartition(topic, p)).toList();
    if (!topic.equals("-")) {
      new Thread(() -> consume(Map.of("bootstrap.servers", bootstrap, "client.id", clientId, "client.rack", rack), partitions)).start();
    }
    Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap, "client.id", clientId);
    var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
    var lines = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = lines.readLine()) != null; ) {
      String[] words = line.split(" ");
      String value = words[0], target = words.length > 1 ? words[1] : topic;
      for (TopicPartition partition : partitions) {
        producer.send(new ProducerRecord<>(target, partition.partition(), null, value), (metadata, error) ->
            System.out.println(error == null ? "acked " + partition.partition() + " " + value + " " + metadata.offset() : "failed " + error));
      }
    }
    Runtime.getRuntime().halt(0);
  }

  private static void consume(Map<String, Object> settings, List<TopicPartition> partitions) {
    try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
      consumer.assign(partitions);
      consumer.seekToBeginning(partitions);
      for (;;) {
        for (ConsumerRecord<String, String> record : consumer.poll(Duration.ofSeconds(1))) {
          System.out.println("read " + record.partition() + " " + record.value());
        }
      }
    } catch (RuntimeException error) {
      System.out.println("failed " + error);
    }
  }
}
