/** Clients that fail again and again do not keep out a client with the same address, as behind a proxy. */
import { expect } from "bun:test";
import { connect } from "node:net";
import { TemporaryFolder } from "../../../support/temporary.ts";
import { testIf } from "../../../support/tools.ts";
import { hasWeir, WeirProcess, weirMissing } from "../../../support/weir-process.ts";

/** In each round, this many clients fail at once. All rounds together are too few for a ban, however busy the broker is. */
const FAILURES = 45;
const ROUNDS = 4;
const HTTP = Buffer.from("GET / HTTP/1.1\r\n\r\n");

/** ApiVersions 0, which is answered before a login; and Metadata 0, which is not. */
const VERSIONS = Buffer.from("0000000a00120000000000010000", "hex");
const METADATA = Buffer.from("0000000e0003000000000001000000000000", "hex");

/** Sends a request: whether it was answered, or the connection closed. */
function ask(port: number, request: Buffer): Promise<"answered" | "closed"> {
  return new Promise((resolve) => {
    const socket = connect({ host: "127.0.0.1", port }, () => socket.write(request));
    socket.on("error", () => {});
    socket.on("close", () => resolve("closed"));
    socket.on("data", () => {
      resolve("answered");
      socket.destroy();
    });
  });
}

const WITH_LOGIN = {
  "listener.security.protocol.map": "PLAINTEXT:SASL_PLAINTEXT",
  "sasl.enabled.mechanisms": "PLAIN",
  "console.access": "open",
};

for (const [what, settings, request] of [
  ["failed logins", WITH_LOGIN, METADATA],
  ["bytes of another protocol", {}, HTTP],
] as const)
  testIf(hasWeir, weirMissing)(
    `${what} close only their own connections`,
    async () => {
      using folder = new TemporaryFolder("shared-address");
      await using weir = await WeirProcess.start({ folder: folder.path, settings });
      for (let round = 0; round < ROUNDS; round++) {
        const failures = await Promise.all(Array.from({ length: FAILURES }, () => ask(weir.kafkaPort, request)));
        expect(new Set(failures)).toEqual(new Set(["closed"]));
        expect(await ask(weir.kafkaPort, VERSIONS)).toBe("answered");
      }
      expect(await weir.readMetric("weir_connections_ignored_total")).toBe(0);
      expect(weir.log()).not.toMatch(/failed-logins|connection.ignored/);
    },
    300_000,
  );
