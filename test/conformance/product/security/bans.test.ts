/** An address whose logins fail again and again cannot connect to the executable for a second. Its neighbours do not notice, and later it gets in. */
import { expect } from "bun:test";
import { connect } from "node:net";
import { TemporaryFolder } from "../../../support/temporary.ts";
import { testIf } from "../../../support/tools.ts";
import { hasWeir, WeirProcess, weirMissing } from "../../../support/weir-process.ts";

const FAILING = "127.0.0.9";
const NEIGHBOUR = "127.0.0.1";
/** Of one round: enough for a ban. The second one is for listeners that ask for no login. */
const FAILURES = 20;

const STRANGERS = 100;
const HTTP = Buffer.from("GET / HTTP/1.1\r\n\r\n");

/** ApiVersions 0, which is answered before a login; and Metadata 0, which is not. */
const VERSIONS = Buffer.from("0000000a00120000000000010000", "hex");
const METADATA = Buffer.from("0000000e0003000000000001000000000000", "hex");

/** Sends a request from the address: whether it was answered, or the connection closed. */
function ask(port: number, localAddress: string, request: Buffer): Promise<"answered" | "closed"> {
  return new Promise((resolve) => {
    const socket = connect({ host: "127.0.0.1", port, localAddress }, () => socket.write(request));
    socket.on("error", () => {});
    socket.on("close", () => resolve("closed"));
    socket.on("data", () => {
      resolve("answered");
      socket.destroy();
    });
  });
}

testIf(hasWeir, weirMissing)(
  "a banned address waits, others do not",
  async () => {
    using folder = new TemporaryFolder("bans");
    const weir = await WeirProcess.start({
      folder: folder.path,
      settings: { "listener.security.protocol.map": "PLAINTEXT:SASL_PLAINTEXT", "sasl.enabled.mechanisms": "PLAIN" },
    });
    try {
      const ignored = async (): Promise<number> => (await weir.readMetric("weir_connections_ignored_total")) ?? Number.NaN;
      expect(await ignored()).toBe(0);
      // Once will do, unless this machine is so slow that the ban ends before the next attempt.
      while ((await ignored()) === 0) {
        const failures = await Promise.all(Array.from({ length: FAILURES }, () => ask(weir.kafkaPort, FAILING, METADATA)));
        expect(new Set(failures)).toEqual(new Set(["closed"]));
        const late = ask(weir.kafkaPort, FAILING, VERSIONS);
        expect(await ask(weir.kafkaPort, NEIGHBOUR, VERSIONS)).toBe("answered");
        expect(await late).toBe("answered");
      }
      expect(await ask(weir.kafkaPort, FAILING, VERSIONS)).toBe("answered");
    } finally {
      await weir.stop();
    }
    const lines = weir.log().split("\n");
    const bans = lines.filter((line) => line.includes("reason=failed-logins") && line.includes(`remote=${FAILING}`));
    expect([bans.length, lines.filter((line) => line.includes("bans-unfiltered")).length]).toEqual([1, 0]);
  },
  300_000,
);

testIf(hasWeir, weirMissing)(
  "an address that sends no Kafka requests waits, too, where no login is asked for",
  async () => {
    using folder = new TemporaryFolder("strangers");
    await using weir = await WeirProcess.start({ folder: folder.path });
    const ignored = async (): Promise<number> => (await weir.readMetric("weir_connections_ignored_total")) ?? Number.NaN;
    while ((await ignored()) === 0) {
      const failures = await Promise.all(Array.from({ length: STRANGERS }, () => ask(weir.kafkaPort, FAILING, HTTP)));
      expect(new Set(failures)).toEqual(new Set(["closed"]));
      const late = ask(weir.kafkaPort, FAILING, VERSIONS);
      expect(await ask(weir.kafkaPort, NEIGHBOUR, VERSIONS)).toBe("answered");
      expect(await late).toBe("answered");
    }
    expect(weir.log()).toContain("connection.ignored");
  },
  300_000,
);
