/** Each case has a process of its own, because Azure's library keeps the address of its first token service. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { repositoryRoot, runTool } from "../../../support/tools.ts";

const toPath = (file: string): string => JSON.stringify(join(repositoryRoot, "src", file));

test("a token service that is busy or down is waited for, and one that refuses the identity is not", async () => {
  const answers = [
    Response.json({ error: "too_many_requests" }, { status: 429 }),
    Response.json({ error: "unknown" }, { status: 500 }),
    new Response("the service is being updated", { status: 410 }),
    Response.json({ error: "invalid_request", error_description: "Identity not found" }, { status: 400 }),
  ];
  await using service = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: () => answers.shift()! });
  const { origin } = service.url;
  const program = `
    const { SystemClock } = await import(${toPath("base/system/system-clock.ts")});
    const { HttpStore } = await import(${toPath("objectstore/http/http-store.ts")});
    const { AzureDialect } = await import(${toPath("objectstore/azure/azure-dialect.ts")});
    // On a busy machine, loading Azure's library would outlast the first request's time limit.
    await import(${toPath("objectstore/azure/azure-tokens.ts")});
    const named = { account: "weir", container: "weir", prefix: "", endpoint: "${origin}" };
    const dialect = new AzureDialect(named, { kind: "managed", source: "the managed identity" });
    const store = new HttpStore(dialect, { prefix: "", clock: new SystemClock() });
    for (let left = ${answers.length}; left > 0; left--) await store.head("a").catch(({ code }) => console.log(code));`;
  const unset = ["IDENTITY_ENDPOINT", "MSI_ENDPOINT", "IMDS_ENDPOINT", "AZURE_FEDERATED_TOKEN_FILE"].map((name) => [name, ""]);
  const environment = { ...Object.fromEntries(unset), AZURE_POD_IDENTITY_AUTHORITY_HOST: origin };
  const { stdout } = await runTool([process.execPath, "-e", program], { environment });
  expect(stdout.trim().split("\n")).toEqual([
    "store-credentials-unavailable",
    "store-credentials-unavailable",
    "store-credentials-unavailable",
    "store-no-credentials",
  ]);
});
