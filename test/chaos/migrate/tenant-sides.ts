/** The clusters of `into-tenant.ts`: a team's Apache Kafka with logins and ACLs, and a Weir on which the tenant `pay` is at work. */
import { join } from "node:path";
import { STANDARD_AUTHORIZER } from "../../../src/config/security/authorizer-settings.ts";
import { startKafkaPeer } from "../../support/kafka-peer.ts";
import { getFreePortRun } from "../../support/ports.ts";
import { basicLogin, passwordOf, ROOT, SecuredBroker } from "../../support/secured-broker.ts";
import { mustRunTool } from "../../support/tools.ts";
import { weirExecutable } from "../../support/weir-process.ts";

export const TEAM_USERS = ["streams", "connect", "app"] as const;
const NEIGHBOUR = "pay.app";
const MODULES = "org.apache.kafka.common.security";

/** All that an application of the team changes when it moves. */
export interface Address {
  readonly bootstrap: string;
  loginOf(user: string): Record<string, string>;
}

const toLogin = (mechanism: string, module: string, user: string) => ({
  "security.protocol": "SASL_PLAINTEXT",
  "sasl.mechanism": mechanism,
  "sasl.jaas.config": `${MODULES}.${module} required username="${user}" password="${passwordOf(user)}";`,
});

export async function startTeamKafka(folder: string, stack: AsyncDisposableStack) {
  const port = getFreePortRun(1);
  const passwords = TEAM_USERS.map((user) => `user_${user}="${passwordOf(user)}"`).join(" ");
  const settings = {
    "authorizer.class.name": STANDARD_AUTHORIZER,
    "super.users": "User:ANONYMOUS",
    "listener.name.team.sasl.enabled.mechanisms": "PLAIN",
    "listener.name.team.plain.sasl.jaas.config": `${MODULES}.plain.PlainLoginModule required ${passwords};`,
    "group.min.session.timeout.ms": "1000",
    "offsets.topic.num.partitions": "1",
    "transaction.state.log.num.partitions": "1",
  };
  const options = { listeners: [{ name: "TEAM", protocol: "SASL_PLAINTEXT", port }], jvmOptions: "-XX:TieredStopAtLevel=1" };
  const peer = stack.adopt(await startKafkaPeer(join(folder, "kafka"), settings, 256, options), async (it) => void (await it.stop()));
  const address: Address = { bootstrap: `127.0.0.1:${port}`, loginOf: (user) => toLogin("PLAIN", "plain.PlainLoginModule", user) };
  const from = `127.0.0.1:${peer.port}`;
  const run = (line: string, stdin = "") => mustRunTool([weirExecutable, ...line.split(" "), "--bootstrap-server", from], { stdin });
  return { address, from, port: peer.port, run };
}

export async function startSharedWeir(stack: AsyncDisposableStack) {
  const weir = stack.use(await SecuredBroker.start([], { "group.min.session.timeout.ms": "1000", "offsets.topic.num.partitions": "1" }));
  const run = (line: string, user = ROOT, stdin = "") => weir.run(line.split(" "), { user, stdin });
  await run(`tenant create pay --admin ${NEIGHBOUR}`);
  await run("tenant create shop --partitions 60");
  for (const user of [NEIGHBOUR, ...TEAM_USERS.map((name) => `shop.${name}`)]) await run(`user create ${user}`, ROOT, passwordOf(user));
  const address: Address = {
    bootstrap: weir.weir.bootstrap,
    loginOf: (user) => toLogin("SCRAM-SHA-512", "scram.ScramLoginModule", `shop.${user}`),
  };
  return { address, weir, run };
}

export type SharedWeir = Awaited<ReturnType<typeof startSharedWeir>>;

/** It has a topic, a subject and a schema id of the same names as the moving team, and writes all the time. */
export class Neighbour {
  readonly #shared: SharedWeir;
  readonly #errors: string[] = [];
  #count = 0;
  #isWriting = true;
  #writing: Promise<void> | undefined;

  constructor(shared: SharedWeir) {
    this.#shared = shared;
  }

  async start(): Promise<void> {
    const { run, weir } = this.#shared;
    await run("topic create pay.in --partitions 1 --config retention.ms=987654321", NEIGHBOUR);
    await run("acl grant consumer --user pay.reader --topic pay.in --group pay.count", NEIGHBOUR);
    await weir.must("PUT", "/access/quotas", { entity: { user: NEIGHBOUR }, values: { producer_byte_rate: 50_000_000 } });
    await weir.register(":.pay:orders-value", { type: "record", name: "Salary", fields: [{ name: "amount", type: "string" }] });
    const write = async (): Promise<void> => {
      const records = Array.from({ length: 20 }, (_, at) => ({ value: this.#count + at }));
      const headers = { authorization: basicLogin(NEIGHBOUR), "content-type": "application/vnd.kafka.json.v2+json" };
      const answer = await fetch(`${weir.url}/topics/in`, { method: "POST", headers, body: JSON.stringify({ records }) });
      const text = await answer.text();
      if (answer.ok && !/"error_code":\d/.test(text)) this.#count += records.length;
      else throw new Error(text);
    };
    await write();
    this.#writing = (async () => {
      for (; this.#isWriting; await Bun.sleep(100)) await write().catch((error: unknown) => this.#errors.push(`${error}`));
    })();
  }

  /** Its settings, ACLs and schemas, and all quotas but those of the moving team. */
  async describe(): Promise<string> {
    const { run, weir } = this.#shared;
    const headers = { authorization: basicLogin(NEIGHBOUR) };
    const paths = ["schemas", "config", "mode"];
    const registry = await Promise.all(paths.map(async (path) => (await fetch(`${weir.url}/registry/${path}`, { headers })).text()));
    const quotas = (await weir.must<{ items: object[] }>("GET", "/access/quotas")).items.map((each) => JSON.stringify(each));
    const lists = [await run("config describe topic pay.in --all"), await run("acl list"), ...quotas].join("\n").split("\n");
    return [...registry, ...lists.filter((line) => !line.includes("shop.")).map((line) => line.replace(/ +/g, " "))].join("\n");
  }

  async pause(): Promise<void> {
    this.#isWriting = false;
    await this.#writing;
  }

  /** Answers how many records it has written, and what was wrong. */
  async stop(): Promise<{ readonly count: number; readonly findings: readonly string[] }> {
    await this.pause();
    const read = await this.#shared.run("consume pay.in --from beginning --until-end", NEIGHBOUR);
    const isExact = read === Array.from({ length: this.#count }, (_, at) => `${at}\n`).join("");
    return { count: this.#count, findings: [...this.#errors.slice(0, 3), ...(isExact ? [] : ["the neighbour's records differ"])] };
  }
}
