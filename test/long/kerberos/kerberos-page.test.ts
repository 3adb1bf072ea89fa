/** docs/security.md#kerberos with the names of a test's KDC: its commands, its settings of a broker, a client and a link, and its rules. */
import { expect, test } from "bun:test";
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { parseKerberosRules } from "../../../src/security/kerberos-names.ts";
import { findBroken, readBlocks } from "../../conformance/docs/tour.ts";
import { hasKdc, kdcMissing, startKdc } from "../../support/kerberos/kdc.ts";
import { askUntil } from "../../support/local-brokers.ts";
import { readSection } from "../../support/manual.ts";
import { getFreePortRun } from "../../support/ports.ts";
import { hasTool, mustRunTool, runTool, testIf } from "../../support/tools.ts";
import { hasWeir, WeirProcess, weirExecutable, weirMissing } from "../../support/weir-process.ts";

const page = readSection("security.md", "## Kerberos");

test("the page's rules give the names that it shows", () => {
  const rows = [...page.matchAll(/^\| `(.+)` \| `(.+)` \| `(.+)` \|$/gm)];
  expect(rows.length).toBeGreaterThan(0);
  for (const [, rule = "", principal = "", name = ""] of rows) expect(parseKerberosRules(rule, "EXAMPLE.COM")(principal)).toBe(name);
});

testIf(hasKdc && hasWeir && hasTool("kcat"), !hasKdc ? kdcMissing : hasWeir ? "needs kcat" : weirMissing)(
  "the page's settings and commands work",
  async () => {
    await using kdc = await startKdc();
    const { folder } = kdc;
    const local = page
      .replace(/(?:broker|kafka)-1\.example\.com/g, "localhost")
      .replaceAll(":9092", `:${getFreePortRun(1)}`)
      .replaceAll("EXAMPLE.COM", kdc.realm)
      .replaceAll("/etc/weir", folder);
    const [broker = "", client = "", link = ""] = [...local.matchAll(/^```properties\n(.*?)^```$/gms)].map(([, text]) => text);
    const [first, ...later] = readBlocks(local);
    const options = { cwd: folder, environment: { ...kdc.environment, PATH: `${dirname(weirExecutable)}:${kdc.environment.PATH}` } };
    const type = (...lines: readonly string[]): Promise<string> =>
      mustRunTool(["bash", "-eo", "pipefail", "-c", ['kadmin() { kadmin.local "$@"; }', ...lines].join("\n")], options);
    mkdirSync(join(folder, "copy"));
    writeFileSync(join(folder, "weir.properties"), broker);
    writeFileSync(join(folder, "client.properties"), client);
    writeFileSync(join(folder, "copy", "old.properties"), link);
    for (const user of ["alice", "link"]) {
      await kdc.addPrincipal(user);
      await kdc.writeKeytab(user, join(folder, `${user}.keytab`));
    }

    await type(...(first?.lines ?? []));
    const { environment } = kdc;
    await using _source = await WeirProcess.start({ folder, args: ["--config", "weir.properties"], hasOwnListeners: true, environment });
    for (const { lines, promised } of later) expect(findBroken(promised, await type(...lines))).toEqual([]);

    await type("weir acl grant admin --user link --command-config client.properties", "kdestroy");
    await using copy = await WeirProcess.start({
      folder: join(folder, "copy"),
      settings: { "link.dir": join(folder, "copy") },
      environment,
    });
    await type(`weir link create old --acls none --bootstrap-server ${copy.bootstrap}`);
    const consume = [weirExecutable, "consume", "orders", "--from", "beginning", "--until-end", "--bootstrap-server", copy.bootstrap];
    await askUntil(
      () => runTool(consume),
      ({ stdout }) => stdout === "hello\n",
      60_000,
    );
  },
  300_000,
);
