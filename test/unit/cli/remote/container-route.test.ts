import { expect, test } from "bun:test";
import type { ClientTls, Transport } from "../../../../src/base/transport.ts";
import { routeInContainer, withContainerRoute } from "../../../../src/cli/remote/container-route.ts";
import { DEFAULT_PLACES, parseBootstrap } from "../../../../src/client/settings/client-settings.ts";
import type { LocalStatus } from "../../../../src/machine/status-socket.ts";

/** Each listener is "NAME PORT ADVERTISED [PROTOCOL]". */
function broker(listeners: readonly string[], isShared = false): LocalStatus {
  const parse = (text: string) => {
    const [name = "", port, advertised = "", securityProtocol = "PLAINTEXT"] = text.split(" ");
    return { name, securityProtocol, opened: { host: "", port: Number(port) }, advertised: parseBootstrap(advertised)[0]! };
  };
  return { problems: [], listeners: listeners.map(parse), isShared };
}

function route(statuses: readonly LocalStatus[], address: string, named?: string): string {
  const bootstrap = named === undefined ? DEFAULT_PLACES : parseBootstrap(named);
  const { host, port } = routeInContainer(statuses, { bootstrap }, parseBootstrap(address)[0]!);
  return `${host}:${port}`;
}

test("the advertised address of another port mapping leads to the listener", () => {
  const statuses = [broker(["A 9092 localhost:19092"]), broker(["A 9093 localhost:19093"])];
  for (const named of [undefined, "localhost:9092", "127.0.0.1:19092"]) {
    expect(route(statuses, "localhost:19092", named)).toBe("127.0.0.1:9092");
    expect(route(statuses, "localhost:19093", named)).toBe("127.0.0.1:9093");
  }
});

test("without a bootstrap server, a command takes a listener with its own protocol, and prefers port 9092", () => {
  expect(route([broker(["A 9092 kafka:9092 SASL_SSL", "B 29092 kafka:29092"])], "127.0.0.1:9092")).toBe("127.0.0.1:29092");
  expect(route([broker(["B 29092 kafka:29092", "A 9092 localhost:9092"])], "127.0.0.1:9092")).toBe("127.0.0.1:9092");
});

test("in a cluster of containers, it takes the listener at which the others can be reached", () => {
  const statuses = [broker(["HOST 9092 127.0.0.1:9094", "INSIDE 9094 weir-3:9094"], true)];
  expect(route(statuses, "127.0.0.1:9092")).toBe("127.0.0.1:9094");
  expect(route(statuses, "weir-1:9094")).toBe("weir-1:9094");
  expect(route(statuses, "127.0.0.1:9094", "127.0.0.1:9094")).toBe("127.0.0.1:9094");
});

test("a command for another cluster is never led to this broker", () => {
  const statuses = [broker(["A 19092 kafka:9092"])];
  expect(route(statuses, "127.0.0.1:9092", "127.0.0.1:9092")).toBe("127.0.0.1:9092");
  expect(route(statuses, "kafka:9092", "other:9092")).toBe("kafka:9092");
});

test("the certificate is checked against the advertised name, and a broker that was starting is asked again", async () => {
  const seen: unknown[] = [];
  const inner = {
    connect: async (host: string, port: number, _: unknown, tls?: ClientTls) => void seen.push([host, port, tls?.serverName]),
  };
  const answers = [[{ problems: ["the broker is starting"] }], [broker(["A 9093 kafka.example:443 SSL"])]];
  const tls = { verify: "host" } as const;
  const transport = withContainerRoute(inner as unknown as Transport, { bootstrap: DEFAULT_PLACES, tls }, async () => answers.shift()!);
  const events = { data() {}, drained() {}, ended() {} };
  for (let count = 0; count < 3; count++) await transport.connect("kafka.example", 443, events, tls);
  const inside = ["127.0.0.1", 9093, "kafka.example"];
  expect(seen).toEqual([["kafka.example", 443, "kafka.example"], inside, inside]);
});
