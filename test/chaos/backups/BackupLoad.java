// The Java applications of ../backups.ts: a producer, a transactional producer, a group, and Streams with exactly-once processing.
//
//   BackupLoad BOOTSTRAP RUN PARTITIONS STATE_FOLDER
//
// A value is WRITER/RUN/NUMBER. A transaction writes its value to every partition. The group prints "read GROUP TOPIC-PARTITION OFFSET".
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.Topology;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.processor.api.ContextualProcessor;
import org.apache.kafka.streams.processor.api.Record;
import org.apache.kafka.streams.state.KeyValueStore;
import org.apache.kafka.streams.state.Stores;

public class BackupLoad {
  private static final long PAUSE_MS = 200;
  private static final Map<String, String> MEMBER = Map.of("session.timeout.ms", "6000", "heartbeat.interval.ms", "1000");
  private static String bootstrap, run;
  private static int partitions;

  interface Role {
    void run() throws Exception;
  }

  public static void main(String[] args) {
    bootstrap = args[0];
    run = args[1];
    partitions = Integer.parseInt(args[2]);
    for (Role role : List.<Role>of(BackupLoad::produce, BackupLoad::transact, BackupLoad::consume)) {
      new Thread(() -> {
        try {
          role.run();
        } catch (Exception error) {
          error.printStackTrace();
          Runtime.getRuntime().halt(1);
        }
      }).start();
    }
    stream(args[3]);
  }

  private static Properties settings(Map<String, String> own) {
    var settings = new Properties();
    settings.put("bootstrap.servers", bootstrap);
    settings.putAll(own);
    return settings;
  }

  private static void produce() throws InterruptedException {
    var producer = new KafkaProducer<>(settings(Map.of()), new StringSerializer(), new StringSerializer());
    for (int number = 0; ; number++, Thread.sleep(PAUSE_MS / 2))
      producer.send(new ProducerRecord<>("plain", number % partitions, "", "java/" + run + "/" + number));
  }

  /** Every fifth transaction is aborted. After an error, a new producer continues with the next number. */
  private static void transact() throws InterruptedException {
    var own = Map.of("transactional.id", "java", "transaction.timeout.ms", "10000");
    for (int number = 0; ; number++) {
      var producer = new KafkaProducer<>(settings(own), new StringSerializer(), new StringSerializer());
      try {
        for (producer.initTransactions(); ; number++) {
          producer.beginTransaction();
          for (int partition = 0; partition < partitions; partition++)
            producer.send(new ProducerRecord<>("transactions", partition, "", "java/" + run + "/" + number));
          producer.flush();
          Thread.sleep(PAUSE_MS);
          if (number % 5 == 4) producer.abortTransaction();
          else producer.commitTransaction();
        }
      } catch (KafkaException | IllegalStateException error) {
        System.err.println(error);
        producer.close(Duration.ZERO);
      }
    }
  }

  private static void consume() {
    var settings = settings(MEMBER);
    settings.putAll(Map.of("group.id", "java", "isolation.level", "read_committed", "auto.offset.reset", "earliest", "auto.commit.interval.ms", "500"));
    var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
    consumer.subscribe(List.of("plain", "transactions"));
    for (;;) {
      for (var record : consumer.poll(Duration.ofMillis(500)))
        System.out.println("read java " + record.topic() + "-" + record.partition() + " " + record.offset());
    }
  }

  private static void stream(String stateFolder) {
    var text = Serdes.String();
    var topology = new Topology()
        .addSource("in", text.deserializer(), text.deserializer(), "plain")
        .addProcessor("count", Counter::new, "in")
        .addStateStore(Stores.keyValueStoreBuilder(Stores.inMemoryKeyValueStore("count"), text, Serdes.Long()), "count")
        .addSink("out", "counts", text.serializer(), text.serializer(), "count");
    var settings = settings(MEMBER);
    settings.putAll(Map.of("application.id", "streams", "processing.guarantee", "exactly_once_v2", "commit.interval.ms", "500", "state.dir", stateFolder));
    var streams = new KafkaStreams(topology, settings);
    streams.setUncaughtExceptionHandler(error -> StreamThreadExceptionResponse.REPLACE_THREAD);
    streams.start();
  }

  /** Writes "PARTITION:COUNT:VALUE". COUNT is the number of records that the input's partition has had. */
  static class Counter extends ContextualProcessor<String, String, String, String> {
    public void process(Record<String, String> record) {
      KeyValueStore<String, Long> store = context().getStateStore("count");
      String key = "" + context().recordMetadata().get().partition();
      Long before = store.get(key);
      long count = before == null ? 1 : before + 1;
      store.put(key, count);
      context().forward(record.withKey(key).withValue(key + ":" + count + ":" + record.value()));
    }
  }
}
