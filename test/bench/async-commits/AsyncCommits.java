import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** AsyncCommits BOOTSTRAP GROUP_PROTOCOL RECORDS_A_SECOND SECONDS prints the times of records and commits as JSON. The first seconds are left out. */
public class AsyncCommits {
  static final String TOPIC = "input";
  static final int PARTITIONS = 6;
  static final long WARM_NANOS = 10_000_000_000L;
  static volatile long measuredFrom = Long.MAX_VALUE;

  /** The operations of one kind. */
  static class Times {
    final Map<Long, Long> openSince = new HashMap<>();
    final List<Long> nanos = new ArrayList<>();
    long nextNumber;
    int failed;
    int mostOpen;

    synchronized long begin() {
      long now = System.nanoTime();
      openSince.put(nextNumber, now);
      if (now >= measuredFrom) mostOpen = Math.max(mostOpen, openSince.size());
      return nextNumber++;
    }

    synchronized void end(long number, Exception error) {
      long began = openSince.remove(number);
      if (error != null) failed++;
      if (began >= measuredFrom) nanos.add(System.nanoTime() - began);
    }

    synchronized String toJson(long now) {
      var all = new ArrayList<>(nanos);
      for (long began : openSince.values()) all.add(now - began);
      all.sort(null);
      return "{\"count\":" + all.size() + ",\"failed\":" + failed + ",\"mostOpen\":" + mostOpen + ",\"openAtEnd\":" + openSince.size()
          + ",\"p50Ms\":" + all.get(all.size() / 2) / 1e6 + ",\"p99Ms\":" + all.get((int) (all.size() * 0.99)) / 1e6 + "}";
    }
  }

  public static void main(String[] args) {
    Map<String, Object> settings =
        Map.of("bootstrap.servers", args[0], "group.id", "async", "group.protocol", args[1], "enable.auto.commit", false, "auto.offset.reset", "earliest");
    var consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer());
    consumer.subscribe(List.of(TOPIC));
    while (consumer.assignment().size() < PARTITIONS) consumer.poll(Duration.ofMillis(100));
    var records = new Times();
    var commits = new Times();
    var writer = new Thread(() -> produce(args[0], Double.parseDouble(args[2]), records));
    writer.setDaemon(true);
    writer.start();
    measuredFrom = System.nanoTime() + WARM_NANOS;
    for (long end = measuredFrom + (long) (Double.parseDouble(args[3]) * 1e9); System.nanoTime() < end; ) {
      if (consumer.poll(Duration.ofMillis(100)).isEmpty()) continue;
      long number = commits.begin();
      consumer.commitAsync((offsets, error) -> commits.end(number, error));
    }
    long now = System.nanoTime();
    System.out.println("{\"records\":" + records.toJson(now) + ",\"commits\":" + commits.toJson(now) + "}");
    Runtime.getRuntime().halt(0);
  }

  static void produce(String bootstrap, double rate, Times records) {
    Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap, "linger.ms", 1, "batch.size", 1_048_576);
    var producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer());
    var random = new Random(1);
    var value = new byte[1_000];
    for (long count = 0, began = System.nanoTime(); ; count++) {
      LockSupport.parkNanos(began + (long) (count * 1e9 / rate) - System.nanoTime());
      random.nextBytes(value);
      long number = records.begin();
      producer.send(new ProducerRecord<>(TOPIC, (int) (count % PARTITIONS), null, value), (metadata, error) -> records.end(number, error));
    }
  }
}
