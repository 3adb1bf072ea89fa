import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Properties;
import java.util.stream.Collectors;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import com.fasterxml.jackson.databind.ObjectMapper;
import sun.misc.Signal;

/** The application of ../python/ledger.py on Kafka's Java client, with the same arguments and lines. */
public class Ledger {
  static final long EACH_MS = 20;
  static volatile boolean isEnded;

  public static void main(String[] args) throws Exception {
    Signal.handle(new Signal("TERM"), _ -> isEnded = true);
    Thread.setDefaultUncaughtExceptionHandler((_, error) -> say("error", error));
    say("ready");
    var topic = args[0];
    var settings = new ObjectMapper().readValue(args[1], Properties.class);
    int[] following = Arrays.stream(args[2].split(",")).filter(text -> !text.isEmpty()).mapToInt(Integer::parseInt).toArray();
    var reader = Thread.ofPlatform().start(() -> read(topic, (Properties) settings.clone()));
    try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
      while (!isEnded) {
        for (int index = 0; index < following.length; index++) {
          int partition = index, number = following[index]++;
          producer.send(new ProducerRecord<>(topic, partition, null, String.valueOf(number)), (written, error) -> {
            if (error == null) say("wrote", partition, number, written.offset());
            else say("lost", partition, number, error);
          });
        }
        Thread.sleep(EACH_MS);
      }
    }
    reader.join();
    say("next", Arrays.stream(following).mapToObj(String::valueOf).collect(Collectors.joining(",")));
  }

  static void read(String topic, Properties settings) {
    settings.put("group.id", topic + "-readers");
    settings.put("auto.offset.reset", "earliest");
    try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
      consumer.subscribe(List.of(topic));
      while (!isEnded) for (var record : consumer.poll(Duration.ofMillis(100))) say("read", record.partition(), record.value(), record.offset());
    }
  }

  static void say(Object... words) {
    System.out.println(Arrays.stream(words).map(String::valueOf).collect(Collectors.joining(" ")));
  }
}
