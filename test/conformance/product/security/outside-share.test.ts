/** An operator shares a topic that belongs to no tenant. Its reader is kcat behind a relay, `weir consume`, and the HTTP API. */
import { expect } from "bun:test";
import { join } from "node:path";
import { basicLogin } from "../../../support/secured-broker.ts";
import { TemporaryFolder } from "../../../support/temporary.ts";
import { hasTool, runTool, testIf } from "../../../support/tools.ts";
import { hasWeir, weirMissing } from "../../../support/weir-process.ts";
import { adminOf, countRelayed, runWeirAs, startTenantBrokers } from "../../support/tenant-brokers.ts";

const READER = adminOf("shop");
const SHOWN = "__tenant.prices";

testIf(hasWeir && hasTool("kcat"), hasWeir ? "needs the Debian package kcat" : weirMissing)(
  "a member reads a shared topic with its own group, gets nothing else outside its tenant, and nothing after the revocation",
  async () => {
    using folder = new TemporaryFolder("outside-share");
    await using cluster = await startTenantBrokers(["a", "b"]);
    const weir = (user: string, line: string) => runWeirAs(cluster, user, ...line.split(" "));
    const kcat = (user: string, line: string, stdin = "") => {
      const login = ["security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN", `sasl.username=${user}`, `sasl.password=${user}`];
      const options = [...login, "auto.offset.reset=earliest"].flatMap((each) => ["-X", each]);
      return runTool(["kcat", "-b", cluster.get(1).bootstrap, ...options, ...line.split(" ")], { stdin });
    };
    const send = async (user: string, path: string, body?: object) => {
      const headers = { authorization: basicLogin(user, user), "content-type": "application/json" };
      const init = { headers, ...(body && { method: "POST", body: JSON.stringify(body) }) };
      const response = await fetch(`http://127.0.0.1:${cluster.get(1).httpPort}${path}`, init);
      return { status: response.status, text: await response.text() };
    };
    for (const user of ["root", READER]) {
      await Bun.write(join(folder.path, user), user);
      await weir("root", `user create ${user} --password-file ${join(folder.path, user)}`);
    }
    const ids: number[] = [];
    for (const [topic, field] of Object.entries({ prices: "cents", salaries: "euros" })) {
      await cluster.createTopic(topic, [2]);
      const schema = JSON.stringify({ type: "record", name: "Row", fields: [{ name: field, type: "int" }] });
      ids.push(JSON.parse((await send("root", `/registry/subjects/${topic}-value/versions`, { schema })).text).id);
    }
    const produce = async (cents: number) =>
      expect(await send("root", "/api/v1/topics/prices/records", { cents })).toMatchObject({ status: 200 });
    const readInGroup = () => kcat(READER, `-G billing -e -f %o, ${SHOWN}`);
    const schemaOf = (topic: string, id: number | undefined) => send(READER, `/registry/schemas/ids/${id}?subject=__tenant.${topic}-value`);
    await produce(1);
    const grant = "consumer --user shop.* --topic prices";
    await expect(weir(READER, `acl grant ${grant}`)).rejects.toThrow("or an operator");
    await weir("root", `acl grant ${grant}`);

    expect(await readInGroup()).toMatchObject({ exitCode: 0, stdout: "0," });
    await produce(2);
    expect(await readInGroup()).toMatchObject({ exitCode: 0, stdout: "1," });
    expect(await countRelayed(cluster, "Fetch")).toBeGreaterThan(0);
    expect(await weir(READER, "group describe shop.billing")).toMatch(/prices +0 +2 +2 +0/);
    expect(await weir(READER, "consume prices --decode --from-beginning --max-messages 1")).toContain('{"cents":1}');
    expect((await send(READER, "/api/v1/topics/prices/records?decode=true")).text).toContain("cents");
    expect((await schemaOf("prices", ids[0])).text).toContain("cents");

    expect((await kcat(READER, `-P -t ${SHOWN}`, "forged\n")).stderr).toContain("Topic authorization failed");
    expect(await send(READER, "/api/v1/topics/prices/records", { cents: 0 })).toMatchObject({ status: 403 });
    expect((await kcat(READER, "-L")).stdout.match(/(?<=topic ")[^"]+/g)).toEqual([SHOWN]);
    expect((await kcat(READER, "-C -e -t __tenant.salaries")).stderr).toContain("Topic authorization failed");
    expect(await send(READER, "/registry/subjects")).toMatchObject({ text: JSON.stringify([`${SHOWN}-value`]) });
    expect(await schemaOf("salaries", ids[1])).toMatchObject({ status: 403 });
    expect(await send(READER, `/registry/schemas/ids/${ids[1]}`)).toMatchObject({ status: 404 });

    await weir("root", `acl revoke ${grant}`);
    await produce(3);
    expect(await readInGroup()).toMatchObject({ stdout: "", stderr: expect.stringContaining("Topic authorization failed") });
    expect(await schemaOf("prices", ids[0])).toMatchObject({ status: 403 });
    expect(await send(READER, "/api/v1/topics/prices/records")).toMatchObject({ status: 403 });
  },
  300_000,
);
