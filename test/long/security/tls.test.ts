/** TLS with real clients: librdkafka and Java, PEM and PKCS12, client certificates, and a new certificate under a running client. */
import { describe, expect } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { hasKafkaTools, noKafkaTools, runKafkaTool } from "../../conformance/support/clients.ts";
import { type Identity, TestAuthority } from "../../support/certificates.ts";
import { getFreePorts } from "../../support/ports.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { hasTool, mustRunTool, runTool, testIf } from "../../support/tools.ts";
import { hasWeir, WeirProcess, weirMissing } from "../../support/weir-process.ts";

const authority = new TestAuthority();
const alice = authority.issue("alice");

const writeStore = (path: string, { cert, key }: Identity): void => writeFileSync(path, key + cert);

/** One listener for everybody and one for those with a certificate. */
async function startWithTls(folder: string) {
  const [open = 0, closed = 0] = getFreePorts(2);
  const file = (name: string): string => join(folder, name);
  writeStore(file("broker.pem"), authority.issue("localhost"));
  writeStore(file("alice.pem"), alice);
  writeFileSync(file("ca.pem"), authority.cert);
  const weir = await WeirProcess.start({
    folder,
    settings: {
      listeners: `SSL://127.0.0.1:${open},GUARDED://127.0.0.1:${closed}`,
      "listener.security.protocol.map": "SSL:SSL,GUARDED:SSL",
      "ssl.keystore.type": "PEM",
      "ssl.keystore.location": file("broker.pem"),
      "listener.name.guarded.ssl.client.auth": "required",
      "console.access": "open",
      "listener.name.guarded.ssl.truststore.location": file("ca.pem"),
    },
  });
  const kcat = (port: number, ...more: readonly string[]): string[] => {
    const trust = ["-X", "security.protocol=SSL", "-X", `ssl.ca.location=${file("ca.pem")}`];
    return ["kcat", "-b", `localhost:${port}`, ...trust, ...more];
  };
  const identity = ["-X", `ssl.certificate.location=${file("alice.pem")}`, "-X", `ssl.key.location=${file("alice.pem")}`];
  return { weir, open, closed, file, kcat, identity };
}

const LIMIT_MS = 300_000;
const noKcat = hasWeir ? "needs the Debian package kcat" : weirMissing;

describe("TLS", () => {
  testIf(hasWeir && hasTool("kcat"), noKcat)(
    "kcat writes and reads; where certificates are required, only with one",
    async () => {
      using folder = new TemporaryFolder("tls-kcat");
      const { weir, open, closed, kcat, identity } = await startWithTls(folder.path);
      await using _ = weir;
      await mustRunTool(kcat(open, "-P", "-t", "letters"), { stdin: "a\nb\n" });
      const read = ["-C", "-t", "letters", "-e", "-q"];
      expect(await mustRunTool(kcat(open, ...read))).toBe("a\nb\n");
      expect(await mustRunTool(kcat(closed, ...identity, ...read))).toBe("a\nb\n");
      expect((await runTool(kcat(closed, "-L", "-m", "2"))).exitCode).not.toBe(0);
      await weir.waitForLog("the client has no certificate, and ssl.client.auth=required");
    },
    LIMIT_MS,
  );

  testIf(hasWeir && hasTool("kcat"), noKcat)(
    "a new certificate is served without a restart, and clients go on",
    async () => {
      using folder = new TemporaryFolder("tls-renewal");
      const { weir, open, file, kcat } = await startWithTls(folder.path);
      await using _ = weir;
      await mustRunTool(kcat(open, "-P", "-t", "letters"), { stdin: "before\n" });
      const reading = runTool(kcat(open, "-C", "-t", "letters", "-c", "2", "-q"));
      // Its connections are open when the certificate changes.
      while ((await weir.readMetric("weir_waiting_fetches")) !== 1) await Bun.sleep(5);
      const successor = new TestAuthority("Successor");
      writeStore(file("broker.pem"), successor.issue("localhost"));
      await weir.waitForLog("certificate.renewed");
      expect((await runTool(kcat(open, "-L", "-m", "2"))).exitCode).not.toBe(0);
      writeFileSync(file("ca.pem"), successor.cert);
      await mustRunTool(kcat(open, "-P", "-t", "letters"), { stdin: "after\n" });
      expect((await reading).stdout).toBe("before\nafter\n");
    },
    LIMIT_MS,
  );

  testIf(hasWeir && hasKafkaTools, hasWeir ? noKafkaTools : weirMissing)(
    "Kafka's tools with a client certificate",
    async () => {
      using folder = new TemporaryFolder("tls-java");
      const { weir, closed, file } = await startWithTls(folder.path);
      await using _ = weir;
      const properties = {
        "security.protocol": "SSL",
        "ssl.truststore.type": "PEM",
        "ssl.truststore.location": file("ca.pem"),
        "ssl.keystore.type": "PEM",
        "ssl.keystore.location": file("alice.pem"),
      };
      writeFileSync(
        file("client.properties"),
        Object.entries(properties)
          .map(([key, value]) => `${key}=${value}\n`)
          .join(""),
      );
      const common = ["--bootstrap-server", `localhost:${closed}`, "--command-config", file("client.properties")];
      const created = await runKafkaTool("topics", [...common, "--create", "--topic", "orders", "--partitions", "3"]);
      expect(`${created.stdout}${created.stderr}`).toContain("Created topic orders.");
      expect((await runKafkaTool("topics", [...common, "--describe", "--topic", "orders"])).stdout).toContain("PartitionCount: 3");
    },
    LIMIT_MS,
  );
});
