/** Each certificate of a trust store is an anchor, and nothing else is: for listeners, for HTTPS, for commands and for web requests. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { SystemClock } from "../../../src/base/system/system-clock.ts";
import { askWeb } from "../../../src/base/system/system-web.ts";
import type { ClientTls, TlsSettings } from "../../../src/base/transport.ts";
import { serveHttps } from "../../../src/console/https-server.ts";
import { BunTransport } from "../../../src/server/bun-transport.ts";
import { StoreFiles } from "../../support/store-files.ts";
import { hasTool } from "../../support/tools.ts";

const files = new StoreFiles("anchors");
const transport = new BunTransport((error) => {
  throw error;
});
afterAll(() => files[Symbol.dispose]());

const PEERS = ["alice", "bob", "cousin", "of-root", "of-alice", "false-alice"];
/** Who is accepted when the trust store has only this certificate. */
const ACCEPTED = { root: ["alice", "bob", "cousin", "of-root"], middle: ["alice", "bob"], alice: ["alice"] };

function settingsOf(name: string, more: Partial<TlsSettings> = {}): TlsSettings {
  return { ...files.identity(name), clientAuth: "none", minVersion: "TLSv1.2", maxVersion: "TLSv1.3", ...more };
}

function serve(tls: TlsSettings) {
  const server = serveHttps({ host: "127.0.0.1", port: 0, tls }, { transport, clock: new SystemClock() }, async () => new Response("{}"));
  return { ...server, [Symbol.asyncDispose]: server.close };
}

async function isAnswered(port: number, tls: ClientTls): Promise<boolean> {
  const outcome = Promise.withResolvers<boolean>();
  const events = { data: () => outcome.resolve(true), drained: () => {}, ended: () => outcome.resolve(false) };
  const connection = await transport.connect("127.0.0.1", port, events, tls).catch(() => undefined);
  if (connection === undefined) return false;
  connection.write(Buffer.from("GET / HTTP/1.1\r\nHost: localhost\r\n\r\n"));
  return outcome.promise.finally(() => connection.terminate());
}

async function listAccepted(isAccepted: (peer: string) => Promise<boolean>): Promise<readonly string[]> {
  const verdicts = await Promise.all(PEERS.map(isAccepted));
  return PEERS.filter((_, index) => verdicts[index]);
}

describe.skipIf(!hasTool("openssl"))("trust anchors (needs openssl)", () => {
  beforeAll(() => {
    files.issue("root", { isAuthority: true });
    for (const name of ["middle", "sibling"]) files.issue(name, { by: "root", isAuthority: true });
    // "false-alice" has the subject of "alice", and another key.
    files.issue("alice");
    for (const part of ["key", "chain"]) files.write(`false-alice.${part}`, files.read(`alice.${part}`));
    const issuers = { alice: "middle", bob: "middle", cousin: "sibling", "of-root": "root", "of-alice": "alice" };
    for (const [name, by] of Object.entries(issuers)) files.issue(name, { by });
  });

  describe.each(Object.entries(ACCEPTED))("a trust store with only %s", (anchor, accepted) => {
    test.each(["required", "requested"] as const)(
      "clients of a listener with ssl.client.auth=%s, also after a renewal",
      async (clientAuth) => {
        const tls = settingsOf("bob", { clientAuth, ca: files.read(`${anchor}.pem`) });
        await using server = serve(tls);
        const connect = (peer: string) => isAnswered(server.port, { identity: files.identity(peer), verify: "nothing" });
        expect(await listAccepted(connect)).toEqual(accepted);
        server.renewTls?.({ ...tls, ca: files.read("sibling.pem") });
        expect(await listAccepted(connect)).toEqual(["cousin"]);
      },
    );

    test("servers of a command and of a web request", async () => {
      const ca = files.read(`${anchor}.pem`);
      const ways = [
        (port: number) => isAnswered(port, { ca, verify: "host" }),
        (port: number) => isAnswered(port, { ca, verify: "chain" }),
        (port: number) => askWeb({ url: `https://127.0.0.1:${port}/`, ca }).then(Boolean, () => false),
      ];
      for (const connect of ways) {
        const isAccepted = async (peer: string): Promise<boolean> => {
          await using server = serve(settingsOf(peer));
          return await connect(server.port);
        };
        expect(await listAccepted(isAccepted)).toEqual(accepted);
      }
    });
  });
});
