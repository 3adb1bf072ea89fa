import java.io.*;
import java.nio.charset.StandardCharsets;
import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.common.utils.internals.Exit;

/**
 * Runs many invocations of Kafka's command-line tools in one JVM, since a JVM for each would take minutes. Reads them from stdin, one a line: NAME, class, input and
 * arguments, separated by tabs. Prints "## NAME", what the tool wrote, and "exit CODE".
 */
public class ToolSession {
  static final long LIMIT_S = 60;

  /** What the running tool writes. Scala's console and log4j keep the stream that they find first, so it is always the same one. */
  static class Capture extends OutputStream {
    ByteArrayOutputStream current = new ByteArrayOutputStream();
    @Override public synchronized void write(int b) { current.write(b); }
    @Override public synchronized void write(byte[] bytes, int from, int length) { current.write(bytes, from, length); }
    synchronized String next() {
      String text = current.toString(StandardCharsets.UTF_8);
      current = new ByteArrayOutputStream();
      return text;
    }
  }

  public static void main(String[] args) throws Exception {
    PrintStream answers = System.out;
    BufferedReader cases = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    Capture capture = new Capture();
    PrintStream stream = new PrintStream(capture, true, StandardCharsets.UTF_8);
    System.setOut(stream);
    System.setErr(stream);
    BlockingQueue<Integer> exits = new LinkedBlockingQueue<>();
    Queue<Runnable> hooks = new ConcurrentLinkedQueue<>();
    Exit.Procedure exit = (code, message) -> {
      if (message != null) System.err.println(message);
      runAll(hooks);
      exits.add(code);
      // A tool does nothing after its exit but what it has left to its hooks.
      for (;;) LockSupport.park();
    };
    Exit.setExitProcedure(exit);
    Exit.setHaltProcedure(exit);
    Exit.setShutdownHookAdder((name, hook) -> hooks.add(hook));
    for (String line; (line = cases.readLine()) != null; ) {
      String[] fields = line.split("\t", -1);
      System.setIn(new ByteArrayInputStream(fields[2].replace("\\n", "\n").getBytes(StandardCharsets.UTF_8)));
      Thread tool = new Thread(() -> {
        try {
          Class.forName(fields[1]).getMethod("main", String[].class).invoke(null, (Object) Arrays.copyOfRange(fields, 3, fields.length));
          runAll(hooks);
          exits.add(0);
        } catch (Throwable error) {
          (error.getCause() == null ? error : error.getCause()).printStackTrace();
          exits.add(1);
        }
      });
      tool.setDaemon(true);
      tool.start();
      Integer code = exits.poll(LIMIT_S, TimeUnit.SECONDS);
      answers.println("## " + fields[0] + "\n" + capture.next().stripTrailing() + "\nexit " + (code == null ? "after the time limit" : code));
      answers.flush();
      exits.clear();
      hooks.clear();
    }
    Runtime.getRuntime().halt(0);
  }

  static void runAll(Queue<Runnable> hooks) {
    for (Runnable hook; (hook = hooks.poll()) != null; ) hook.run();
  }
}
