/**
 * The open-source Unity Catalog on loopback, with a database in memory. The arguments are a folder for its keys and the warehouse, and a
 * port. It prints the port when it is ready, and ends when its standard input closes.
 */
import com.linecorp.armeria.server.Server;
import com.linecorp.armeria.server.ServerPort;
import io.unitycatalog.server.UnityCatalogServer;
import io.unitycatalog.server.utils.ServerProperties;
import java.lang.reflect.Field;
import java.net.InetSocketAddress;
import java.nio.file.Path;
import java.util.Properties;

public class UnityCatalog {
  public static void main(String[] arguments) throws Exception {
    Path folder = Path.of(arguments[0]);
    int port = Integer.parseInt(arguments[1]);
    Properties settings = new Properties();
    settings.setProperty("server.env", "test");
    settings.setProperty("storage-root.tables", "file://" + folder.resolve("warehouse"));
    UnityCatalogServer catalog =
        UnityCatalogServer.builder().port(port).serverProperties(new ServerProperties(settings)).configurationFolder(folder).build();

    // It has no setting for its address, and would admit everybody on all interfaces.
    Server server = (Server) open(UnityCatalogServer.class, "server").get(catalog);
    for (ServerPort listener : server.config().ports()) {
      open(ServerPort.class, "localAddress").set(listener, new InetSocketAddress("127.0.0.1", port));
    }
    catalog.start();
    System.out.println(port);
    System.in.readAllBytes();
    System.exit(0);
  }

  private static Field open(Class<?> owner, String name) throws NoSuchFieldException {
    Field field = owner.getDeclaredField(name);
    field.setAccessible(true);
    return field;
  }
}
