// A source connector that writes RUN/NUMBER to "numbers", and the distributed worker for it. It takes "start" and "stop" as Pipelines does.
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.connect.cli.ConnectDistributed;
import org.apache.kafka.connect.connector.Task;
import org.apache.kafka.connect.data.Schema;
import org.apache.kafka.connect.runtime.Connect;
import org.apache.kafka.connect.source.SourceConnector;
import org.apache.kafka.connect.source.SourceRecord;
import org.apache.kafka.connect.source.SourceTask;
import org.apache.kafka.connect.util.FutureCallback;

public class NumberSource extends SourceConnector {
  private static final Map<String, String> PARTITION = Map.of("sequence", "numbers");

  public static void main(String[] args) throws Exception {
    var input = new BufferedReader(new InputStreamReader(System.in));
    Connect<?> worker = null;
    for (String line; (line = input.readLine()) != null; System.out.println("done")) {
      var words = line.split("\t");
      if (words[0].equals("stop")) {
        worker.stop();
        continue;
      }
      System.setProperty("run", words[2]);
      var isFirst = worker == null;
      worker = new ConnectDistributed().startConnect(describeWorker(words[1]));
      // A restored cluster has the connector in its topic of settings.
      if (isFirst) addConnector(worker);
    }
    Runtime.getRuntime().halt(0);
  }

  private static Map<String, String> describeWorker(String bootstrap) {
    var settings = new HashMap<>(Map.of("bootstrap.servers", bootstrap, "group.id", "connect", "listeners", "http://127.0.0.1:0"));
    settings.putAll(Map.of("offset.flush.interval.ms", "100", "plugin.discovery", "service_load", "offset.storage.partitions", "1"));
    settings.putAll(Map.of("session.timeout.ms", "6000", "heartbeat.interval.ms", "1000", "scheduled.rebalance.max.delay.ms", "0"));
    for (var name : List.of("key", "value")) settings.put(name + ".converter", "org.apache.kafka.connect.storage.StringConverter");
    for (var name : List.of("config", "offset", "status")) {
      // The name must not matter to a backup.
      settings.put(name + ".storage.topic", "store-" + name.charAt(0));
      settings.put(name + ".storage.replication.factor", "1");
    }
    return settings;
  }

  private static void addConnector(Connect<?> worker) throws Exception {
    while (!worker.herder().isReady()) Thread.sleep(100);
    var settings = Map.of("name", "numbers", "connector.class", "NumberSource");
    var added = new FutureCallback<Object>();
    worker.herder().putConnectorConfig("numbers", settings, true, (error, result) -> added.onCompletion(error, result));
    added.get();
  }

  public String version() {
    return "1";
  }

  public void start(Map<String, String> settings) {}

  public void stop() {}

  public ConfigDef config() {
    return new ConfigDef();
  }

  public Class<? extends Task> taskClass() {
    return Counting.class;
  }

  public List<Map<String, String>> taskConfigs(int most) {
    return List.of(Map.of());
  }

  public static class Counting extends SourceTask {
    private long next;

    public String version() {
      return "1";
    }

    public void start(Map<String, String> settings) {
      var offset = context.offsetStorageReader().offset(PARTITION);
      next = offset == null ? 0 : (Long) offset.get("next");
    }

    public void stop() {}

    public List<SourceRecord> poll() throws InterruptedException {
      Thread.sleep(50);
      long number = next++;
      var value = System.getProperty("run") + "/" + number;
      return List.of(new SourceRecord(PARTITION, Map.of("next", next), "numbers", (int) (number % 3), Schema.STRING_SCHEMA, value));
    }
  }
}
