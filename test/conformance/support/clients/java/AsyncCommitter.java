import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteBufferDeserializer;

/**
 * AsyncCommitter BOOTSTRAP TOPIC GROUP_PROTOCOL COUNT commits the offsets from COUNT down to 1 with commitAsync, as a member of the group
 * TOPIC. It prints the errors, the offsets in the order in which __consumer_offsets has them, and the group's offset.
 *
 * The order of the callbacks says nothing about the broker, because the classic consumer completes requests on two threads.
 */
public class AsyncCommitter {
  static final Duration POLL = Duration.ofMillis(50);

  public static void main(String[] args) {
    Map<String, Object> settings = Map.of("bootstrap.servers", args[0], "group.id", args[1], "group.protocol", args[2], "enable.auto.commit", false);
    var partition = new TopicPartition(args[1], 0);
    int count = Integer.parseInt(args[3]);
    var errors = new ArrayList<Exception>();
    try (var consumer = open(settings); var reader = open(Map.of("bootstrap.servers", args[0]))) {
      consumer.subscribe(List.of(args[1]));
      while (consumer.assignment().isEmpty()) consumer.poll(POLL);
      consumer.position(partition);
      var log = new TopicPartition("__consumer_offsets", 0);
      reader.assign(List.of(log));
      reader.position(log);
      for (int offset = count; offset > 0; offset--)
        consumer.commitAsync(Map.of(partition, new OffsetAndMetadata(offset)), (offsets, error) -> errors.add(error));
      while (errors.size() < count) consumer.poll(POLL);
      errors.removeIf(error -> error == null);
      System.out.println(errors);
      System.out.println(readOffsets(reader, log));
      System.out.println(consumer.committed(Set.of(partition)).get(partition).offset());
    }
  }

  static KafkaConsumer<ByteBuffer, ByteBuffer> open(Map<String, Object> settings) {
    return new KafkaConsumer<>(settings, new ByteBufferDeserializer(), new ByteBufferDeserializer());
  }

  /** The key of a committed offset begins with the type 1. Its value has a version of two bytes, and then the offset. */
  static List<Long> readOffsets(KafkaConsumer<ByteBuffer, ByteBuffer> reader, TopicPartition log) {
    var offsets = new ArrayList<Long>();
    for (long end = reader.endOffsets(List.of(log)).get(log); reader.position(log) < end; )
      for (var record : reader.poll(POLL)) if (record.key().getShort() == 1) offsets.add(record.value().getLong(record.value().position() + 2));
    return offsets;
  }
}
