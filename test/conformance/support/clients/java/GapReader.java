import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/** Reads partitions with gaps, until its position is the end offset. gap-readers.ts describes the arguments and the output. */
public class GapReader {
  public static void main(String[] args) {
    for (String text : List.of(args).subList(1, args.length)) System.out.println(text + "=" + String.join(",", read(args[0], text)));
  }

  static String toText(byte[] bytes) {
    return bytes == null ? "" : new String(bytes);
  }

  static List<String> read(String bootstrap, String text) {
    String[] fields = text.split(",");
    boolean showsRecords = fields.length > 7;
    var partition = new TopicPartition(fields[0], showsRecords ? Integer.parseInt(fields[7]) : 0);
    long start = Long.parseLong(fields[3]);
    long end = Long.parseLong(fields[6]);
    Map<String, Object> settings = Map.of(
        "bootstrap.servers", bootstrap,
        "isolation.level", fields[1],
        "max.partition.fetch.bytes", fields[4],
        "fetch.max.wait.ms", "10",
        "enable.metrics.push", "false",
        "auto.offset.reset", "none");
    try (var consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
      if (fields[2].equals("time")) {
        var found = consumer.offsetsForTimes(Map.of(partition, start)).get(partition);
        start = found == null ? end : found.offset();
      }
      consumer.assign(List.of(partition));
      consumer.seek(partition, start);
      var offsets = new ArrayList<String>();
      var deadline = Instant.now().plusSeconds(30);
      while (consumer.position(partition) != end) {
        if (Instant.now().isAfter(deadline)) throw new IllegalStateException(text + ": stopped at " + consumer.position(partition));
        for (var record : consumer.poll(Duration.ofMillis(10)))
          offsets.add(record.offset() + (showsRecords ? ":" + toText(record.key()) + ":" + toText(record.value()) : ""));
      }
      return offsets;
    }
  }
}
