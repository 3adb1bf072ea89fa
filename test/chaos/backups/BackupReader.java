// Reads a cluster for ../backups.ts, up to the high watermarks that it has at the start.
//
//   BackupReader BOOTSTRAP ends                 prints "end TOPIC-PARTITION OFFSET", also for internal topics
//   BackupReader BOOTSTRAP ISOLATION TOPIC...   prints "record TOPIC-PARTITION OFFSET VALUE"
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;

public class BackupReader {
  public static void main(String[] args) {
    var topics = List.of(args).subList(2, args.length);
    Map<TopicPartition, Long> ends;
    try (var consumer = open(args[0], "read_uncommitted")) {
      ends = consumer.endOffsets(consumer.listTopics().values().stream()
          .flatMap(List::stream)
          .filter(info -> topics.isEmpty() || topics.contains(info.topic()))
          .map(info -> new TopicPartition(info.topic(), info.partition()))
          .toList());
    }
    if (args[1].equals("ends")) {
      ends.forEach((partition, end) -> System.out.println("end " + partition + " " + end));
      return;
    }
    try (var consumer = open(args[0], args[1])) {
      consumer.assign(ends.keySet());
      consumer.seekToBeginning(ends.keySet());
      // A transaction that stays open makes this wait for ever.
      while (ends.keySet().stream().anyMatch(partition -> consumer.position(partition) < ends.get(partition))) {
        for (var record : consumer.poll(Duration.ofMillis(100)))
          System.out.println("record " + record.topic() + "-" + record.partition() + " " + record.offset() + " " + record.value());
      }
    }
  }

  private static KafkaConsumer<String, String> open(String bootstrap, String isolation) {
    Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap, "isolation.level", isolation, "fetch.max.wait.ms", "50");
    return new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
  }
}
