/** Sources and their order, Kafka's container environment, and every mistake's one line, as tables. */

import { describe, expect, test } from "bun:test";
import { join } from "node:path";
import { Glob } from "bun";
import { Trouble } from "../../../src/base/trouble.ts";
import { readAcceptLimits } from "../../../src/config/accept-limits.ts";
import { type ConfigInput, loadConfig } from "../../../src/config/load-config.ts";
import { readAuthorizerSettings } from "../../../src/config/security/authorizer-settings.ts";
import { SETTINGS } from "../../../src/config/settings.ts";
import { TOPIC_SETTINGS } from "../../../src/config/topic-settings.ts";
import { parseS3Bucket } from "../../../src/objectstore/s3/s3-bucket.ts";
import { repositoryRoot } from "../../support/tools.ts";
import { FOREIGN_KEYS } from "./foreign-keys.ts";

const GIBIBYTE = 1024 ** 3;

function load(input: Partial<ConfigInput> = {}) {
  return loadConfig({
    environment: {},
    overrides: [],
    inMemory: false,
    memoryLimitBytes: 8 * GIBIBYTE,
    hostName: "host.example",
    ...input,
  });
}

function troubleOf(input: Partial<ConfigInput>): Trouble {
  try {
    load(input);
  } catch (error) {
    if (error instanceof Trouble) return error;
    throw error;
  }
  throw new Error("no trouble");
}

const overrides = (...list: string[]) => ({ overrides: list });
test("a secret on the command line gives a warning, which does not show it", () => {
  const [key, secret] = ["delegation.token.secret.key", "hidden"] as const;
  const { config, warnings } = load({ overrides: [`${key}=${secret}`] });
  expect(config.get(key)).toBe(secret);
  expect(warnings.map(({ names }) => names)).toEqual([[key]]);
  expect(JSON.stringify(warnings)).not.toContain(secret);
  expect(load({ environment: { WEIR_DELEGATION_TOKEN_SECRET_KEY: secret } }).warnings).toEqual([]);
});

/** Settings and variables that warnings name. */
const warnedNames = (input: Partial<ConfigInput>) => load(input).warnings.flatMap(({ names }) => names);
const propertiesFile = (text: string) => ({ file: { path: "server.properties", text } });

describe("defaults", () => {
  test("without any configuration only this machine is served, from files", () => {
    const { config, warnings } = load();
    expect(warnings).toEqual([]);
    expect(config.listeners).toEqual([{ name: "PLAINTEXT", securityProtocol: "PLAINTEXT", host: "127.0.0.1", port: 9092 }]);
    expect(config.advertisedListeners).toEqual(config.listeners);
    expect(config.nodeId).toBe(1);
    expect(config.rack).toBeUndefined();
    expect(config.wal).toEqual({ kind: "file", path: "./weir-data/wal", sizeBytes: 416 * 1024 ** 2 });
    expect(config.objectStore).toMatchObject({ name: "file:./weir-data/objects", logDir: "./weir-data/objects", keptIn: "directory" });
    expect(config.httpListener).toEqual({ host: "127.0.0.1", port: 8080 });
    expect(config.peerListener).toEqual({ host: "127.0.0.1", port: 0 });
    expect(config.getNumber("socket.request.max.bytes")).toBe(104857600);
    expect(config.getBoolean("auto.create.topics.enable")).toBe(true);
    expect(config.isSet("listeners")).toBe(false);
    expect(config.get("log.retention.ms")).toBe("");
  });

  test("memory follows the limit and stays well below it", () => {
    for (const limit of [GIBIBYTE / 2, GIBIBYTE, 4 * GIBIBYTE, 64 * GIBIBYTE]) {
      const { config } = load({ memoryLimitBytes: limit });
      const sum = config.ringCapacityBytes + config.requestMemoryBytes + config.blockCacheBytes + config.catchUpMemoryBytes;
      expect(sum).toBeLessThanOrEqual(limit / 2);
      expect(config.ringCapacityBytes % 4096).toBe(0);
    }
  });

  test("--memory keeps nothing, whatever else is configured", () => {
    const { config } = load({ inMemory: true, ...overrides("wal=block:/dev/sdb") });
    expect(config.wal).toEqual({ kind: "memory" });
    expect(config.objectStore).toMatchObject({ name: "memory:", keptIn: "memory" });
  });
});

describe("sources", () => {
  test("later wins: file, KAFKA_, WEIR_, override", () => {
    const file = { path: "server.properties", text: "num.partitions=1\nmessage.max.bytes=1\nbroker.rack=a\nfetch.max.bytes=1024" };
    const environment = { KAFKA_MESSAGE_MAX_BYTES: "2", KAFKA_BROKER_RACK: "b", WEIR_BROKER_RACK: "c", WEIR_FETCH_MAX_BYTES: "2048" };
    const { config } = load({ file, environment, ...overrides("fetch.max.bytes=4096") });
    const keys = ["num.partitions", "message.max.bytes", "broker.rack", "fetch.max.bytes"] as const;
    expect(keys.map((key) => config.get(key))).toEqual(["1", "2", "c", "4096"]);
  });

  test.each([
    ["KAFKA_HEAP_OPTS", "-Xmx1G"],
    ["KAFKA_OPTS", "-Dx=y"],
    ["KAFKA_LOG4J_OPTS", "x"],
    ["KAFKA_LOG4J_ROOT_LOGLEVEL", "WARN"],
    ["KAFKA_TOOLS_LOG4J_LOGLEVEL", "WARN"],
    ["KAFKA_JMX_PORT", "9999"],
    ["KAFKA_JMX_OPTS", "x"],
    ["KAFKA_JMX_HOSTNAME", "x"],
    ["KAFKA_JVM_PERFORMANCE_OPTS", "x"],
    ["KAFKA_GC_LOG_OPTS", "x"],
    ["KAFKA_VERSION", "4.4.0"],
    ["KAFKA_SERVICE_HOST", "10.0.0.1"],
    ["KAFKA_SERVICE_PORT", "9092"],
    ["KAFKA_PORT", "tcp://10.0.0.1:9092"],
    ["KAFKA_PORT_9092_TCP_ADDR", "10.0.0.1"],
    ["WEIR_SERVICE_PORT_CLIENT", "9092"],
    ["PATH", "/bin"],
  ])("%s is no configuration", (variable, value) => {
    expect(load({ environment: { [variable]: value } }).warnings).toEqual([]);
  });

  test("Kafka's container environment starts Weir unchanged, with one warning a kind", () => {
    const environment = {
      CLUSTER_ID: "4L6g3nShT-eMCtK--X86sw",
      KAFKA_NODE_ID: "1",
      KAFKA_PROCESS_ROLES: "broker,controller",
      KAFKA_LISTENERS: "PLAINTEXT://:9092,CONTROLLER://:9093",
      KAFKA_ADVERTISED_LISTENERS: "PLAINTEXT://localhost:9092",
      KAFKA_CONTROLLER_LISTENER_NAMES: "CONTROLLER",
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT",
      KAFKA_CONTROLLER_QUORUM_VOTERS: "1@localhost:9093",
      KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: "1",
      KAFKA_HEAP_OPTS: "-Xmx1G",
    };
    const { config, warnings } = load({ environment });
    expect(config.listeners.map(({ name, host, port }) => [name, host, port])).toEqual([["PLAINTEXT", "", 9092]]);
    expect(config.advertisedListeners.map(({ host, port }) => [host, port])).toEqual([["localhost", 9092]]);
    expect(warnings.map(({ names }) => names)).toEqual([["controller.quorum.voters", "process.roles"], ["CONTROLLER"]]);
    expect(config.get("cluster.id")).toBe("4L6g3nShT-eMCtK--X86sw");
  });

  test("a key set in several places is named once", () => {
    const input = { environment: { KAFKA_PROCESS_ROLES: "broker" }, ...overrides("process.roles=broker") };
    expect(warnedNames(input)).toEqual(["process.roles"]);
  });

  test("keys with a free part are known", () => {
    const key = "listener.name.external.num.network.threads";
    expect(warnedNames(overrides(`${key}=3`))).toEqual([key]);
  });

  test("a value that a stronger source replaces is not checked, as in Kafka", () => {
    const input = {
      ...propertiesFile("num.partitions=many"),
      environment: { KAFKA_NUM_PARTITIONS: "few" },
      ...overrides("num.partitions=3"),
    };
    expect(load(input).config.getNumber("num.partitions")).toBe(3);
  });
});

describe("variables of other programs never stop a start", () => {
  test("applications' settings and mistyped names are one warning, which says what was meant", () => {
    const environment = { KAFKA_BOOTSTRAP_SERVERS: "localhost:9092", KAFKA_BROKERS: "a:1", WEIR_TOKEN: "x", KAFKA_NUM_PARTITON: "3" };
    const { config, warnings } = load({ environment });
    expect(config.getNumber("num.partitions")).toBe(1);
    expect(warnings.map(({ names }) => names)).toEqual([
      ["KAFKA_BOOTSTRAP_SERVERS", "KAFKA_BROKERS", "KAFKA_NUM_PARTITON (did you mean num.partitions?)", "WEIR_TOKEN"],
    ]);
  });

  test.each(["true", "aws"])("KAFKA_CLOUD=%s is an application's, and WEIR_CLOUD is the setting", (value) => {
    expect(load({ environment: { KAFKA_CLOUD: value } }).config.get("cloud")).toBe("auto");
    expect(load({ environment: { KAFKA_CLOUD: value, WEIR_CLOUD: "none" } }).config.get("cloud")).toBe("none");
  });

  test("Kubernetes' variables for services whose names begin with kafka or weir are silent", () => {
    const linksOf = (service: string) => ({
      [`${service}_SERVICE_HOST`]: "10.0.0.1",
      [`${service}_SERVICE_PORT`]: "80",
      [`${service}_SERVICE_PORT_HTTP`]: "80",
      [`${service}_PORT`]: "tcp://10.0.0.1:80",
      [`${service}_PORT_80_TCP`]: "tcp://10.0.0.1:80",
      [`${service}_PORT_80_TCP_PROTO`]: "tcp",
      [`${service}_PORT_80_TCP_PORT`]: "80",
      [`${service}_PORT_80_TCP_ADDR`]: "10.0.0.1",
    });
    const services = ["KAFKA", "KAFKA_UI", "KAFKA_LISTENERS", "KAFKA_PORT", "WEIR", "WEIR_WAL", "WEIR_OBJECT_STORE"];
    expect(load({ environment: Object.assign({}, ...services.map(linksOf)) }).warnings).toEqual([]);
    expect([...SETTINGS.keys()].filter((key) => /\.(port|service\.host)$/.test(key))).toEqual([]);
  });

  test("a client's value of a setting that brokers have too leaves the file's in force", () => {
    const environment = { KAFKA_COMPRESSION_TYPE: "none", KAFKA_REQUEST_TIMEOUT_MS: "30s", KAFKA_SSL_CLIENT_AUTH: "yes" };
    const { config, warnings } = load({ ...propertiesFile("compression.type=gzip"), environment });
    expect(config.get("compression.type")).toBe("gzip");
    expect(warnings.map(({ names }) => names)).toEqual([Object.keys(environment)]);
  });

  test("except where a listener might be less safe than its operator thinks", () => {
    const environment = { KAFKA_SSL_CLIENT_AUTH: "yes" };
    const trouble = troubleOf({ environment, ...overrides("listeners=SSL://a:1") });
    expect(trouble.message).toContain("ssl.client.auth=yes (environment variable KAFKA_SSL_CLIENT_AUTH)");
  });

  test("a wrong value that only a broker's setting can have is an error: a retention must not be ignored", () => {
    expect(troubleOf({ environment: { KAFKA_LOG_RETENTION_MS: "forever" } }).message).toContain("KAFKA_LOG_RETENTION_MS");
    expect(troubleOf({ environment: { WEIR_COMPRESSION_TYPE: "none" } }).message).toContain("WEIR_COMPRESSION_TYPE");
  });
});

describe("compose files for other images of Kafka", () => {
  test("Bitnami's KAFKA_CFG_ is like KAFKA_ and wins over it", () => {
    const environment = {
      ALLOW_PLAINTEXT_LISTENER: "yes",
      BITNAMI_DEBUG: "true",
      KAFKA_ENABLE_KRAFT: "yes",
      KAFKA_KRAFT_CLUSTER_ID: "L0ZEQh4yTbqhNRKsRlhTNg",
      KAFKA_CFG_NODE_ID: "3",
      KAFKA_NODE_ID: "4",
      KAFKA_CFG_PROCESS_ROLES: "controller,broker",
      KAFKA_CFG_LISTENERS: "PLAINTEXT://:9092,CONTROLLER://:9093",
      KAFKA_CFG_ADVERTISED_LISTENERS: "PLAINTEXT://127.0.0.1:9092",
      KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP: "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT",
      KAFKA_CFG_CONTROLLER_QUORUM_VOTERS: "3@kafka:9093",
      KAFKA_CFG_CONTROLLER_LISTENER_NAMES: "CONTROLLER",
      KAFKA_CFG_AUTO_CREATE_TOPICS_ENABLE: "false",
    };
    const { config, warnings } = load({ environment });
    expect([config.nodeId, config.get("cluster.id")]).toEqual([3, "L0ZEQh4yTbqhNRKsRlhTNg"]);
    expect(config.listeners.map(({ name, port }) => [name, port])).toEqual([["PLAINTEXT", 9092]]);
    expect(config.getBoolean("auto.create.topics.enable")).toBe(false);
    expect(warnings.map(({ names }) => names)).toEqual([
      ["controller.quorum.voters", "process.roles"],
      ["KAFKA_ENABLE_KRAFT"],
      ["CONTROLLER"],
    ]);
  });

  test("Confluent's files set only what is advertised: those ports are opened on all interfaces", () => {
    const environment = {
      KAFKA_BROKER_ID: "1",
      KAFKA_ZOOKEEPER_CONNECT: "zookeeper:2181",
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: "PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT",
      KAFKA_ADVERTISED_LISTENERS: "PLAINTEXT://broker:29092,PLAINTEXT_HOST://localhost:9092",
      KAFKA_CONFLUENT_LICENSE_TOPIC_REPLICATION_FACTOR: "1",
    };
    const { config, warnings } = load({ environment });
    expect(warnings.map(({ names }) => names)).toContainEqual(["PLAINTEXT://0.0.0.0:29092,PLAINTEXT_HOST://0.0.0.0:9092"]);
    expect(config.listeners.map(({ name, host, port }) => [name, host, port])).toEqual([
      ["PLAINTEXT", "0.0.0.0", 29092],
      ["PLAINTEXT_HOST", "0.0.0.0", 9092],
    ]);
    expect(config.advertisedListeners.map(({ host, port }) => [host, port])).toEqual([
      ["broker", 29092],
      ["localhost", 9092],
    ]);
    const own = load({ environment, ...propertiesFile("listeners=PLAINTEXT://127.0.0.1:29092,PLAINTEXT_HOST://127.0.0.1:9092") });
    expect(own.config.listeners.map(({ host }) => host)).toEqual(["127.0.0.1", "127.0.0.1"]);
    expect(own.warnings.flatMap(({ names }) => names).join()).not.toContain("0.0.0.0");
  });

  test("an address of this machine, perhaps the end of a tunnel, opens nothing more than the default", () => {
    for (const port of [9092, 19092]) {
      const { config } = load({ environment: { KAFKA_ADVERTISED_LISTENERS: `PLAINTEXT://localhost:${port}` } });
      expect(config.listeners.map(({ host, port: own }) => `${host}:${own}`)).toEqual(["127.0.0.1:9092"]);
    }
  });
});

describe("files of other versions and with plug-ins", () => {
  test("a file from a Kafka 3 cluster starts Weir, and one warning lists what has no effect", () => {
    const text = `
      broker.id=5
      log.dirs=/var/lib/kafka
      queued.max.request.bytes=1000000
      num.partitions=6
      zookeeper.connect=zk1:2181/kafka
      inter.broker.protocol.version=3.9
      log.message.format.version=3.0
      metric.reporters=com.linkedin.kafka.cruisecontrol.metricsreporter.CruiseControlMetricsReporter
      cruise.control.metrics.topic=__CruiseControlMetrics
      confluent.support.metrics.enable=false`;
    const { config, warnings } = load(propertiesFile(text));
    expect([config.nodeId, config.getNumber("num.partitions")]).toEqual([5, 6]);
    expect(warnings).toEqual([
      {
        message: "these settings have no effect in Weir",
        names: [
          "confluent.support.metrics.enable",
          "cruise.control.metrics.topic",
          "inter.broker.protocol.version",
          "log.message.format.version",
          "metric.reporters",
          "queued.max.request.bytes",
          "zookeeper.connect",
        ],
      },
      { message: "`request.memory.bytes` limits the memory of requests. This setting has no effect", names: ["queued.max.request.bytes"] },
    ]);
  });

  test("every key of other programs that real files hold", () => {
    const keys = [...new Set(Object.values(FOREIGN_KEYS).flat())].filter((key) => !SETTINGS.has(key));
    expect(warnedNames(propertiesFile(keys.map((key) => `${key}=x`).join("\n")))).toEqual(keys.sort());
  });
});

test("bounds of connections, of all and of one listener", () => {
  const { config, warnings } = load(
    overrides(
      "max.connections=100",
      "listener.name.external.max.connections=30",
      "listener.name.external.max.connection.creation.rate=5",
      "max.connections.per.ip=0",
      "max.connections.per.ip.overrides=10.0.0.1:7",
    ),
  );
  expect(warnings).toEqual([]);
  const limits = readAcceptLimits(config);
  expect(limits).toMatchObject({ maxConnections: 100, maxPerAddress: 0, addressOverrides: new Map([["10.0.0.1", 7]]), rateWindowS: 10 });
  expect(limits.getListener("EXTERNAL")).toEqual({ maxConnections: 30, creationRate: 5 });
  expect(limits.getListener("PLAINTEXT")).toEqual({ maxConnections: 100, creationRate: 2 ** 31 - 1 });
  expect(troubleOf(overrides("listener.name.external.max.connections=many")).message).toContain(
    "listener.name.external.max.connections=many",
  );
  expect(troubleOf(overrides("max.connections.per.ip.overrides=10.0.0.1")).remedy).toContain("ADDRESS:COUNT");
  expect(troubleOf(overrides("max.connections.per.ip=0")).remedy).toContain("at least 1");
});

describe("mistakes end in one line that names key, value and remedy", () => {
  test.each([
    ["listners=PLAINTEXT://:9092", ["listners", "listeners"]],
    ["num.partition=3", ["num.partition", "num.partitions"]],
    ["objectstore=memory:", ["objectstore", "object.store"]],
  ])("mistyped: %s", (override, words) => {
    const trouble = troubleOf(overrides(override));
    expect(trouble.code).toBe("config-unknown-key");
    expect(trouble.exitCode).toBe(2);
    for (const word of words) expect(`${trouble.message} ${trouble.remedy}`).toContain(word);
  });

  test.each([
    ["num.partitions=many", "num.partitions must be an integer of at least 1"],
    ["num.partitions=0", "at least 1"],
    ["num.partitions=2147483648", "integer"],
    ["log.retention.bytes=9223372036854775808", "64-bit"],
    ["compression.type=zip", "producer"],
    ["compression.gzip.level=10", "from 1 to 9, or -1"],
    ["auto.create.topics.enable=yes", "true or false"],
    ["log.cleaner.min.cleanable.ratio=1.5", "from 0 to 1"],
    ["log.retention.hours=0", "at least 1"],
    ["log.cleanup.policy=delete,shrink", "compact, delete"],
    ["ring.capacity.bytes=lots", "64MiB"],
    ["ring.capacity.bytes=16777217", "multiple of 4096"],
    ["node.id=-1", "at least 0"],
    ["listeners=PLAINTEXT:/127.0.0.1:9092", "NAME://HOST:PORT"],
    ["listeners=PLAINTEXT://127.0.0.1:99999", "NAME://HOST:PORT"],
    ["listeners=", "at least one"],
    ["listeners=PLAINTEXT://a:1,PLAINTEXT://a:2", "different name"],
    ["listeners=PLAINTEXT://a:1,SSL://a:1", "different port"],
    ["listeners=EXTERNAL://a:1", "No security protocol defined for listener EXTERNAL"],
    ["advertised.listeners=OTHER://a:1", "No security protocol"],
    ["advertised.listeners=SSL://a:1", "also in listeners"],
    ["listener.security.protocol.map=A:B:C", "NAME:PROTOCOL"],
    ["http.listener=8080", "HOST:PORT"],
    ["peer.listener=9093", "HOST:PORT"],
    ["peer.listener=", "HOST:PORT"],
    ["peer.listener=host:65536", "HOST:PORT"],
    ["wal=/dev/sdb", "block:DEVICE"],
    ["wal=block:sdb", "absolute"],
    ["wal=file:x?size=1MiB", "16MiB"],
    ["wal=file:x?sise=1GiB", "sise"],
    ["wal=s3:bucket", "bucket: alone, or s3://BUCKET/PREFIX"],
    ["wal=mirror:a,b", "mirror:LOCAL,REMOTE"],
    ["object.store=/data", "s3://BUCKET"],
    ["object.store=s3://", "bucket name"],
    ["object.store=s3://b/p?regoin=x", "regoin"],
    ["object.store=s3://bucket/a//b", "empty part"],
    ["object.store=s3://bucket/p?endpoint=localhost:9000", "http://"],
    ["logger.level=loud", "debug, info, warn, error"],
  ])("bad value: %s", (override, expected) => {
    const trouble = troubleOf(overrides(override));
    expect(trouble.code).toBe("config-bad-value");
    expect(trouble.exitCode).toBe(2);
    const line = `${trouble.message} ${trouble.remedy}`;
    expect(line).toContain(override.slice(0, override.indexOf("=")));
    expect(line).toContain(override.slice(override.indexOf("=") + 1));
    expect(line).toContain(expected);
  });

  test("a listener with SASL has SCRAM, but needs mechanisms beside a JAAS entry", () => {
    const listener = "listeners=SASL_PLAINTEXT://127.0.0.1:9093";
    expect(load(overrides(listener)).config.listeners[0]?.security?.sasl?.mechanisms).toEqual(["SCRAM-SHA-256", "SCRAM-SHA-512"]);
    const { message, remedy } = troubleOf(overrides(listener, "listener.name.sasl_plaintext.plain.sasl.jaas.config=any"));
    expect(`${message} ${remedy}`).toMatch(/sasl\.enabled\.mechanisms.* PLAIN, SCRAM-SHA-256, SCRAM-SHA-512/);
  });

  test.each([["listeners=PLAINTEXT://0.0.0.0:9092"], ["listeners=PLAINTEXT://[::]:9092"]])(
    "a wildcard that would be advertised: %s",
    (override) => {
      const { message } = troubleOf(overrides(override));
      expect(message).toMatch(
        /advertised\.listeners cannot use the nonroutable meta-address (0\.0\.0\.0|::)\. Use a routable IP address\./,
      );
    },
  );

  test("an override without a value, and where a bad value came from", () => {
    expect(troubleOf(overrides("num.partitions")).remedy).toContain("KEY=VALUE");
    expect(troubleOf({ environment: { KAFKA_NUM_PARTITIONS: "x" } }).message).toContain("KAFKA_NUM_PARTITIONS");
    expect(troubleOf({ file: { path: "server.properties", text: "\nnum.partitions=x" } }).message).toContain("server.properties line 2");
  });

  test("only controller listeners leave nothing to serve", () => {
    const trouble = troubleOf(overrides("listeners=CONTROLLER://:9093", "controller.listener.names=CONTROLLER"));
    expect(trouble.remedy).toContain("controller.listener.names");
  });

  test("node.id and broker.id must agree", () => {
    expect(load(overrides("broker.id=7")).config.nodeId).toBe(7);
    expect(troubleOf(overrides("broker.id=7", "node.id=8")).message).toContain("broker.id=7");
  });
});

describe("values", () => {
  test("an empty host is advertised as this machine's name", () => {
    const { config } = load(overrides("listeners=PLAINTEXT://:9092"));
    expect(config.advertisedListeners[0]?.host).toBe("host.example");
    expect(config.listeners[0]?.host).toBe("");
  });

  test("IPv6 hosts, several listeners, names in any case", () => {
    const { config } = load(
      overrides(
        "listeners=internal://[::1]:9092,External://10.0.0.1:9093",
        "listener.security.protocol.map=INTERNAL:PLAINTEXT,external:plaintext",
      ),
    );
    expect(config.listeners.map(({ name, host, port }) => `${name} ${host} ${port}`)).toEqual([
      "INTERNAL ::1 9092",
      "EXTERNAL 10.0.0.1 9093",
    ]);
  });

  test("S3 places", () => {
    const rest = "bucket/a/b/?region=eu-west-1&endpoint=http://127.0.0.1:9000&pathStyle=true";
    const { config } = load(overrides(`object.store=s3://${rest}`));
    expect(config.objectStore).toMatchObject({ name: "s3://bucket/a/b", logDir: "s3://bucket/a/b", keptIn: "region" });
    expect(parseS3Bucket(rest, Error, "")).toEqual({
      bucket: "bucket",
      prefix: "a/b",
      region: "eu-west-1",
      endpoint: "http://127.0.0.1:9000",
      pathStyle: true,
    });
  });

  test("sizes, lists and booleans are normalised", () => {
    const { config } = load(
      overrides("block.cache.bytes=64MiB", "auto.create.topics.enable= FALSE ", "log.cleanup.policy= compact , delete", "http.listener="),
    );
    expect(config.blockCacheBytes).toBe(64 * 1024 ** 2);
    expect(config.getBoolean("auto.create.topics.enable")).toBe(false);
    expect(config.getList("log.cleanup.policy")).toEqual(["compact", "delete"]);
    expect(config.httpListener).toBeUndefined();
  });

  test("other brokers come to the host of the first listener, unless a place is named", () => {
    const hosts = (...list: string[]) =>
      load(
        overrides(
          "listeners=PLAINTEXT://10.0.0.7:9092,EXTERNAL://:9094",
          "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,EXTERNAL:PLAINTEXT",
          ...list,
        ),
      ).config.peerListener;
    expect(hosts()).toEqual({ host: "10.0.0.7", port: 0 });
    expect(hosts("peer.listener=[::1]:9093")).toEqual({ host: "::1", port: 9093 });
  });

  test("an empty value of a setting without a default is none", () => {
    const { config } = load({ environment: { KAFKA_ADVERTISED_LISTENERS: "", KAFKA_LOG_RETENTION_MS: "" } });
    expect(config.isSet("advertised.listeners")).toBe(false);
    expect(config.isSet("log.retention.ms")).toBe(false);
  });
});

describe("settings of groups that are wrong together", () => {
  test.each([
    [
      "group.consumer.session.timeout.ms=100",
      "group.consumer.session.timeout.ms must be at least group.consumer.min.session.timeout.ms (45000)",
    ],
    [
      "group.consumer.min.session.timeout.ms=70000",
      "group.consumer.max.session.timeout.ms must be at least group.consumer.min.session.timeout.ms (70000)",
    ],
    [
      "group.share.heartbeat.interval.ms=15001",
      "group.share.heartbeat.interval.ms must be at most group.share.max.heartbeat.interval.ms (15000)",
    ],
    ["group.consumer.assignors=uniform,foo", "group.consumer.assignors must be a list of uniform, range, each at most once"],
    ["group.consumer.assignors=range,org.apache.kafka.coordinator.group.assignor.RangeAssignor", "each at most once"],
    ["group.consumer.assignors=", "group.consumer.assignors must be a list of uniform, range"],
  ])("%s", (setting, remedy) => {
    const { code, remedy: said } = troubleOf(overrides(setting));
    expect(code).toBe("config-bad-value");
    expect(said).toContain(remedy);
  });

  test("a heartbeat interval that no session survives", () => {
    const settings = ["group.consumer.min.session.timeout.ms=5000", "group.consumer.session.timeout.ms=5000"];
    expect(troubleOf(overrides(...settings)).remedy).toContain("less than group.consumer.session.timeout.ms (5000)");
  });

  test("what is right is not warned of", () => {
    const given = ["group.consumer.session.timeout.ms=50000", "group.consumer.assignors=range", "group.consumer.max.size=10"];
    expect(warnedNames(overrides(...given))).toEqual([]);
  });
});

test("a broker setting has an effect if it is the default of a topic setting that has one", () => {
  for (const { name, synonyms, meaning } of TOPIC_SETTINGS) {
    const meanings = synonyms.map((each) => SETTINGS.get(typeof each === "string" ? each : each.name)?.meaning);
    expect([name, meanings.filter((each) => (each === "used") !== meaning.acts)]).toEqual([name, []]);
  }
});

test("every setting that the source reads by name has a meaning", async () => {
  const read = new Set<string>();
  for await (const path of new Glob("src/**/*.ts").scan({ cwd: repositoryRoot })) {
    const text = await Bun.file(join(repositoryRoot, path)).text();
    for (const [, name = ""] of text.matchAll(/\.(?:get|getNumber|getBoolean|getList|find)\("([a-z0-9.]+\.[a-z0-9.]+)"\)/g)) read.add(name);
  }
  const meaningless = [...read].filter((name) => SETTINGS.get(name)?.meaning === "none");
  expect(read.size).toBeGreaterThan(50);
  expect(meaningless).toEqual([]);
});

test.each(["", "GSSAPI", "PLAIN,GSSAPI"])(
  "a listener with SASL and sasl.enabled.mechanisms=%s is told which mechanisms there are",
  (mechanisms) => {
    const trouble = troubleOf(overrides("listeners=SASL_PLAINTEXT://127.0.0.1:9093", `sasl.enabled.mechanisms=${mechanisms}`));
    expect(trouble.code).toBe("config-bad-value");
    expect(trouble.remedy).toContain("PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER, GSSAPI");
  },
);

describe("authorizer.class.name", () => {
  const standard = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer";

  test("is Kafka's StandardAuthorizer with its settings, or nothing", () => {
    const { config, warnings } = load(
      overrides(standard, "super.users= User:admin ; User:CN=a,O=b;", "allow.everyone.if.no.acl.found=true"),
    );
    expect(warnings).toEqual([]);
    expect(readAuthorizerSettings(config)).toEqual({
      superUsers: new Set(["User:admin", "User:CN=a,O=b"]),
      isAllowedWithoutAcl: true,
      isLogOnly: false,
    });
    expect(readAuthorizerSettings(load(overrides()).config)).toBeUndefined();
  });

  test.each(["kafka.security.authorizer.AclAuthorizer", "kafka.security.auth.SimpleAclAuthorizer"])("may be ZooKeeper's %s", (name) => {
    const read = (line: string) => readAuthorizerSettings(load(overrides(line, "super.users=User:admin")).config);
    expect(read(`authorizer.class.name=${name}`)).toEqual(read(standard));
  });

  test.each([
    "principal.builder.class=org.apache.kafka.common.security.auth.DefaultPrincipalBuilder",
    "sasl.server.callback.handler.class=org.apache.kafka.common.security.scram.internals.ScramServerCallbackHandler",
  ])("may stand beside another of Kafka's own classes: %s", (line) => {
    expect(() => load(overrides(standard, line))).not.toThrow();
  });

  test("stops the start when it is another class, because nobody else would check anything", () => {
    for (const name of ["com.example.RangerAuthorizer", "io.confluent.kafka.security.authorizer.ConfluentServerAuthorizer"]) {
      expect(() => load(overrides(`authorizer.class.name=${name}`))).toThrow(
        `Weir cannot run the authorizer authorizer.class.name=${name}`,
      );
    }
  });

  test("needs principals with a type among the super users", () => {
    expect(() => load(overrides(standard, "super.users=admin"))).toThrow('super.users names "admin"');
  });

  test.each(["super.users=User:admin", "allow.everyone.if.no.acl.found=false"])("is on with %s, unless it is turned off", (setting) => {
    expect(`authorizer.class.name=${load(overrides(setting)).config.get("authorizer.class.name")}`).toBe(standard);
    const { config, warnings } = load(overrides(setting, "authorizer.class.name="));
    expect([config.get("authorizer.class.name"), warnings]).toEqual(["", []]);
  });

  test("is not turned off by a provider's empty value", () => {
    const input = overrides("config.providers=env", `authorizer.class.name=\${env:CLASS}`);
    expect(() => load({ ...input, environment: { CLASS: "" } })).toThrow("returned an empty authorizer.class.name");
  });

  test("is not left off by a provider's empty super.users", () => {
    const loadWith = (...more: string[]) =>
      load({ ...overrides("config.providers=env", `super.users=\${env:ADMINS}`, ...more), environment: { ADMINS: "" } });
    expect(() => loadWith()).toThrow("returned an empty super.users");
    for (const stated of [standard, "allow.everyone.if.no.acl.found=false"])
      expect(`authorizer.class.name=${loadWith(stated).config.get("authorizer.class.name")}`).toBe(standard);
    expect(loadWith("authorizer.class.name=").config.get("authorizer.class.name")).toBe("");
  });
});

test("PLAIN without TLS is a warning", () => {
  const warningsOf = (mechanism: string) =>
    load(overrides("listeners=SASL_PLAINTEXT://127.0.0.1:9093", `sasl.enabled.mechanisms=${mechanism}`)).warnings.map(({ names }) => names);
  expect(warningsOf("PLAIN")).toEqual([["SASL_PLAINTEXT"]]);
  expect(warningsOf("SCRAM-SHA-512")).toEqual([]);
});

describe("cloud.metadata.url", () => {
  test.each(["http://127.0.0.1:8000", "http://localhost/", "http://[::1]:80"])("%s is accepted", (url) => {
    expect(load({ overrides: [`cloud.metadata.url=${url}`] }).config.get("cloud.metadata.url")).toBe(url);
  });

  test.each(["", "127.0.0.1:8000", "https://localhost", "http://localhost/latest", "http://a:b@localhost"])("'%s' is refused", (url) => {
    expect(() => load({ overrides: [`cloud.metadata.url=${url}`] })).toThrow("invalid setting cloud.metadata.url=");
  });
});

test("memory.overcommit.factor may be a fraction, and cannot lower the limits", () => {
  expect(load({ overrides: ["memory.overcommit.factor=1.5"] }).config.getNumber("memory.overcommit.factor")).toBe(1.5);
  for (const value of ["0.5", "-1", "1001", "off"])
    expect(troubleOf({ overrides: [`memory.overcommit.factor=${value}`] }).code).toBe("config-bad-value");
});
