// A sink that discards records. It fails until the file `gate` exists, and quotes its password in the error, as drivers do.
import java.io.File;
import java.util.*;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.connect.connector.Task;
import org.apache.kafka.connect.sink.*;

public class GatedSink extends SinkConnector {
  private Map<String, String> settings;

  public String version() { return "1"; }
  public ConfigDef config() { return new ConfigDef(); }
  public void start(Map<String, String> settings) { this.settings = settings; }
  public void stop() {}
  public Class<? extends Task> taskClass() { return GatedTask.class; }
  public List<Map<String, String>> taskConfigs(int count) { return Collections.nCopies(count, settings); }

  public static class GatedTask extends SinkTask {
    private Map<String, String> settings;

    public String version() { return "1"; }
    public void start(Map<String, String> settings) { this.settings = settings; }
    public void stop() {}

    public void put(Collection<SinkRecord> records) {
      if (records.isEmpty() || new File(settings.get("gate")).exists()) return;
      throw new IllegalStateException("Connection to " + settings.get("connection.url") + " refused");
    }
  }
}
