// The applications of ../restored-pipelines.ts without Connect. Each line of the input is a command, which is answered with "done".
//
//   start BOOTSTRAP RUN STATE_FOLDER   a producer of RUN/NUMBER to "plain", an at-least-once copier to "copies", and exactly-once Streams
//   stop
//   read BOOTSTRAP TOPIC...            as BackupReader
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.Future;
import org.apache.kafka.clients.consumer.CommitFailedException;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.errors.RebalanceInProgressException;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.Topology;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.state.Stores;

public class Pipelines {
  private static final int PARTITIONS = 3;
  private static final long PAUSE_MS = 50;
  private final String bootstrap;
  private final List<Thread> threads = new ArrayList<>();
  private final KafkaStreams streams;
  private volatile boolean isStopped;

  public static void main(String[] args) throws Exception {
    Thread.setDefaultUncaughtExceptionHandler((thread, error) -> {
      error.printStackTrace();
      Runtime.getRuntime().halt(1);
    });
    var input = new BufferedReader(new InputStreamReader(System.in));
    Pipelines running = null;
    for (String line; (line = input.readLine()) != null; System.out.println("done")) {
      var words = line.split("\t");
      if (words[0].equals("start")) running = new Pipelines(words[1], words[2], words[3]);
      else if (words[0].equals("stop")) running.stop();
      else {
        words[0] = words[1];
        words[1] = "read_committed";
        BackupReader.main(words);
      }
    }
    Runtime.getRuntime().halt(0);
  }

  private Pipelines(String bootstrap, String run, String stateFolder) {
    this.bootstrap = bootstrap;
    begin(() -> produce(run));
    begin(this::copy);
    var text = Serdes.String();
    var topology = new Topology()
        .addSource("in", text.deserializer(), text.deserializer(), "plain")
        .addProcessor("count", BackupLoad.Counter::new, "in")
        .addStateStore(Stores.keyValueStoreBuilder(Stores.inMemoryKeyValueStore("count"), text, Serdes.Long()), "count")
        .addSink("out", "counts", text.serializer(), text.serializer(), "count");
    streams = new KafkaStreams(topology, member(
        Map.of("application.id", "streams", "processing.guarantee", "exactly_once_v2", "commit.interval.ms", "300", "state.dir", stateFolder)));
    streams.setUncaughtExceptionHandler(error -> StreamThreadExceptionResponse.REPLACE_THREAD);
    streams.start();
  }

  private void begin(BackupLoad.Role role) {
    var thread = new Thread(() -> {
      try {
        role.run();
      } catch (Exception error) {
        throw new RuntimeException(error);
      }
    });
    threads.add(thread);
    thread.start();
  }

  private void stop() throws InterruptedException {
    isStopped = true;
    streams.close();
    for (var thread : threads) thread.join();
  }

  private Properties member(Map<String, String> own) {
    var settings = new Properties();
    settings.putAll(Map.of("bootstrap.servers", bootstrap, "session.timeout.ms", "6000", "heartbeat.interval.ms", "1000"));
    settings.putAll(own);
    return settings;
  }

  private KafkaProducer<String, String> openProducer() {
    return new KafkaProducer<>(Map.of("bootstrap.servers", bootstrap), new StringSerializer(), new StringSerializer());
  }

  private void produce(String run) throws InterruptedException {
    try (var producer = openProducer()) {
      for (int number = 0; !isStopped; number++, Thread.sleep(PAUSE_MS))
        producer.send(new ProducerRecord<>("plain", number % PARTITIONS, "", run + "/" + number));
    }
  }

  /** It commits only when its output is acknowledged. */
  private void copy() throws Exception {
    var settings = member(Map.of("group.id", "copier", "auto.offset.reset", "earliest", "enable.auto.commit", "false"));
    try (var producer = openProducer(); var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
      consumer.subscribe(List.of("plain"));
      while (!isStopped) {
        var sent = new ArrayList<Future<?>>();
        for (var record : consumer.poll(Duration.ofMillis(200)))
          sent.add(producer.send(new ProducerRecord<>("copies", record.partition(), "", record.value())));
        for (var future : sent) future.get();
        try {
          if (!sent.isEmpty()) consumer.commitSync();
        } catch (CommitFailedException | RebalanceInProgressException error) {
          System.err.println(error);
        }
      }
    }
  }
}
