/** Apache Kafka 4.4 on free ports of 127.0.0.1, with data in a folder of the test's. Needs a JDK and test/support/kafka-peer/setup.sh once. */
import { join } from "node:path";
import { getFreePorts } from "./ports.ts";
import { mustRunTool, repositoryRoot } from "./tools.ts";

const scripts = join(repositoryRoot, "test", "support", "kafka-peer");

export interface KafkaPeer {
  readonly port: number;
  readonly pid: number;
  /** Kills it and removes its data. */
  stop(): Promise<unknown>;
  /** A clean stop. `startKafkaPeer` continues with the data. */
  shutDown(): Promise<unknown>;
}

export interface KafkaListener {
  readonly name: string;
  readonly protocol: string;
  readonly port: number;
  readonly advertisedPort?: number;
}

export interface KafkaPeerOptions {
  /** Beside the one without TLS and login. */
  readonly listeners?: readonly KafkaListener[];
  readonly jvmOptions?: string;
}

function describeListeners(others: readonly KafkaListener[], port: number, controllerPort: number): Record<string, string> {
  const served: KafkaListener[] = [{ name: "PLAINTEXT", protocol: "PLAINTEXT", port }, ...others];
  const all = [...served, { name: "CONTROLLER", protocol: "PLAINTEXT", port: controllerPort }];
  return {
    listeners: all.map(({ name, port }) => `${name}://127.0.0.1:${port}`).join(),
    "advertised.listeners": served.map(({ name, port, advertisedPort = port }) => `${name}://127.0.0.1:${advertisedPort}`).join(),
    "listener.security.protocol.map": all.map(({ name, protocol }) => `${name}:${protocol}`).join(),
  };
}

export async function startKafkaPeer(
  folder: string,
  settings: Readonly<Record<string, string>>,
  heapMebibytes: number,
  { listeners = [], jvmOptions }: KafkaPeerOptions = {},
): Promise<KafkaPeer> {
  const [port = 0, controllerPort = 0] = getFreePorts(2);
  const pairs = Object.entries({ ...describeListeners(listeners, port, controllerPort), ...settings }).map(
    ([key, value]) => `${key}=${value}`,
  );
  const started = await mustRunTool([join(scripts, "start-kafka.sh"), folder, String(port), ...pairs], {
    environment: {
      KAFKA_CONTROLLER_PORT: String(controllerPort),
      KAFKA_HEAP_OPTS: `-Xms${heapMebibytes}m -Xmx${heapMebibytes}m`,
      ...(jvmOptions !== undefined && { KAFKA_JVM_OPTS: jvmOptions }),
    },
  });
  const { pid }: { readonly pid: number } = JSON.parse(started);
  const stop = (...options: string[]) => mustRunTool([join(scripts, "stop-kafka.sh"), folder, ...options]);
  return { port, pid, stop: () => stop("--kill", "--wipe"), shutDown: () => stop() };
}
