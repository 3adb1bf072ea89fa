import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.function.LongConsumer;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.LongDeserializer;
import org.apache.kafka.common.serialization.LongSerializer;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Produced;

/** Transactions BOOTSTRAP write|loop|streams SECONDS [STREAMS_SETTING=VALUE]... prints the measured times in ms, as JSON. The first seconds are left out. */
public class Transactions {
  static final int PARTITIONS = 6;
  static final long WARM_NANOS = 3_000_000_000L;
  static String bootstrap;
  static long measuredNanos;

  public static void main(String[] args) throws Exception {
    bootstrap = args[0];
    measuredNanos = (long) (Double.parseDouble(args[2]) * 1e9);
    System.out.println(args[1].equals("write") ? write() : args[1].equals("loop") ? loop() : streams(List.of(args).subList(3, args.length)));
    Runtime.getRuntime().halt(0);
  }

  static KafkaProducer<Long, Long> openProducer(Map<String, Object> own) {
    var settings = new HashMap<>(own);
    settings.put("bootstrap.servers", bootstrap);
    return new KafkaProducer<>(settings, new LongSerializer(), new LongSerializer());
  }

  static KafkaConsumer<Long, Long> openConsumer() {
    Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap, "group.id", "java", "isolation.level", "read_committed");
    return new KafkaConsumer<>(settings, new LongDeserializer(), new LongDeserializer());
  }

  static List<Double> repeat(LongConsumer step) {
    var times = new ArrayList<Double>();
    step.accept(0);
    long warm = System.nanoTime() + WARM_NANOS;
    for (long count = 1, began; (began = System.nanoTime()) < warm + measuredNanos; count++) {
      step.accept(count);
      if (began > warm) times.add((System.nanoTime() - began) / 1e6);
    }
    return times;
  }

  /** One plain acknowledgement after the other. */
  static List<Double> write() {
    var producer = openProducer(Map.of("linger.ms", 0));
    return repeat(count -> {
      producer.send(new ProducerRecord<>("output", 0, null, count));
      producer.flush();
    });
  }

  static List<Double> loop() {
    var producer = openProducer(Map.of("transactional.id", "java"));
    var group = openConsumer().groupMetadata();
    producer.initTransactions();
    return repeat(count -> {
      producer.beginTransaction();
      for (int partition = 0; partition < PARTITIONS; partition++) producer.send(new ProducerRecord<>("output", partition, null, count));
      producer.sendOffsetsToTransaction(Map.of(new TopicPartition("input", 0), new OffsetAndMetadata(count)), group);
      producer.commitTransaction();
    });
  }

  /** Kafka Streams copies 200 records a second with exactly-once. A time lasts from the input's send to the committed output's receipt. */
  static List<Double> streams(List<String> overrides) throws Exception {
    var builder = new StreamsBuilder();
    builder.stream("input", Consumed.with(Serdes.Long(), Serdes.Long())).to("output", Produced.with(Serdes.Long(), Serdes.Long()));
    var settings = new Properties();
    settings.putAll(Map.of("bootstrap.servers", bootstrap, "application.id", "copy", "processing.guarantee", "exactly_once_v2"));
    for (var override : overrides) settings.put(override.split("=")[0], override.split("=")[1]);
    new KafkaStreams(builder.build(), settings).start();
    var reader = openConsumer();
    reader.assign(reader.partitionsFor("output").stream().map(each -> new TopicPartition("output", each.partition())).toList());
    var writer = openProducer(Map.of("linger.ms", 0));
    new Thread(() -> {
      for (long key = 0; ; key++) {
        writer.send(new ProducerRecord<>("input", key, System.nanoTime()));
        java.util.concurrent.locks.LockSupport.parkNanos(5_000_000);
      }
    }).start();
    while (reader.poll(Duration.ofMillis(100)).isEmpty()) {}
    var times = new ArrayList<Double>();
    for (long warm = System.nanoTime() + 2 * WARM_NANOS; System.nanoTime() < warm + measuredNanos; ) {
      for (var record : reader.poll(Duration.ofMillis(100))) {
        if (record.value() > warm) times.add((System.nanoTime() - record.value()) / 1e6);
      }
    }
    return times;
  }
}
