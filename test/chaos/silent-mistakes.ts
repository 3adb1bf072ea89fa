/**
 * Real clients make the mistakes of `applications/mistakes.ts` at three brokers, all at once. The brokers must name each one's application.
 * Needs Kafka's jars and the Python clients.
 *
 *   bun test/chaos/silent-mistakes.ts [--executable FILE] [--only REGEX] [--minutes 9] [--stay]
 *
 * --only picks cases by their titles, such as "expired offsets (Java)". With --stay, everything keeps running after the report, until
 * SIGINT or SIGTERM. The run takes its full time, because a wrong finding can come late.
 *
 * The exit code is 1 if a client has not made its mistake, a case is not named, or a code or an error's advice does not fit.
 */
import { resolve } from "node:path";
import { parseArgs } from "node:util";
import { listProblems } from "../../src/client/admin/clients/add-applications.ts";
import { readApplications } from "../../src/client/admin/clients/read-applications.ts";
import type { Finding } from "../../src/client/admin/findings/finding.ts";
import { readFindings } from "../../src/client/admin/findings/read-findings.ts";
import { STANDARD_AUTHORIZER } from "../../src/config/security/authorizer-settings.ts";
import type { ClientErrorFields } from "../../src/protocol/clients/clients-report.ts";
import { getFreePorts } from "../support/ports.ts";
import { weirExecutable } from "../support/weir-process.ts";
import { buildApplications, type Library, whyNoApplications } from "./applications/application.ts";
import { type Listeners, MISTAKES, type Mistake, Scene } from "./applications/mistakes.ts";
import { type ConfigureBroker, NODE_IDS, Stage } from "./applications/stage.ts";

const POLL_MS = 5_000;

export interface MistakeOptions {
  readonly executable: string;
  readonly only: RegExp;
  readonly minutes: number;
  readonly stays: boolean;
  readonly say: (line: string) => void;
}

/** What the brokers have said about one scene. */
class Case {
  readonly title: string;
  readonly scene: Scene;
  readonly #mistake: Mistake;
  readonly #say: (line: string) => void;
  readonly #printed = new Set<string>();
  readonly #unfit = new Set<string>();
  #isMade = (): boolean => false;
  #madeAt: string | undefined;
  #named: string | undefined;

  constructor(mistake: Mistake, scene: Scene, say: (line: string) => void) {
    this.title = `${mistake.title} (${scene.library})`;
    this.scene = scene;
    this.#mistake = mistake;
    this.#say = say;
  }

  async start(): Promise<void> {
    this.#isMade = await this.#mistake.make(this.scene);
  }

  hasApplication(clientId: string | null): boolean {
    return clientId === this.scene.name || clientId === this.scene.otherName;
  }

  isAbout({ group, topic, applications }: Finding): boolean {
    const hasTopic = topic === this.scene.topic || topic === this.scene.otherTopic;
    return hasTopic || this.hasApplication(group ?? null) || applications.some(({ clientId }) => this.hasApplication(clientId));
  }

  noteClients(): void {
    if (this.#isMade()) this.#madeAt ??= this.scene.stage.time;
  }

  noteFinding({ code, message, remedy, applications }: Finding): void {
    const names = applications.map(({ clientId }) => clientId);
    this.#print(`${code} [${names.join(", ")}]`, `${message}\n${remedy}`);
    if (!this.#mistake.codes.includes(code)) this.#unfit.add(`the code ${code} does not fit`);
    else if (names.includes(this.scene.name)) this.#named ??= `${this.scene.stage.time} by ${code}`;
  }

  noteError(clientId: string | null, { error, api, reason, remedy }: ClientErrorFields): void {
    const [expected, text] = [this.#mistake.error, `${reason}\n${remedy}`];
    const fits = expected?.advice.test(text);
    this.#print(`${error} in ${api} [${clientId}]`, text, fits);
    if (clientId !== this.scene.name || expected?.name.test(error) !== true) return;
    if (fits) this.#named ??= `${this.scene.stage.time} by ${error}`;
    else this.#unfit.add(`the advice for ${error} in ${api} lacks ${expected.advice}`);
  }

  /** Once for each heading, and again if the text has begun or ceased to fit. */
  #print(heading: string, text: string, fits?: boolean): void {
    if (this.#printed.has(`${heading} ${fits}`)) return;
    this.#printed.add(`${heading} ${fits}`);
    this.#say(`${this.scene.stage.time} ${this.title}: ${heading}\n${text.replace(/^/gm, "        ")}`);
  }

  describe(): string {
    const seen = this.scene.applications.map((application) => `\n    ${application.describe()}`);
    return `${this.title}: made ${this.#madeAt ?? "never"}, named ${this.#named ?? "never"}${seen.join("")}`;
  }

  listFailures(): string[] {
    const isControl = this.#mistake.codes.length === 0 && this.#mistake.error === undefined;
    return [
      ...(this.#madeAt === undefined ? ["the clients have not made the mistake"] : []),
      ...(this.#named === undefined && !isControl ? [`${this.scene.name} was not named`] : []),
      ...this.#unfit,
    ].map((failure) => `${this.title}: ${failure}`);
  }
}

function planBrokers(): { readonly listeners: Listeners; readonly configure: ConfigureBroker } {
  const takeAddresses = () => getFreePorts(NODE_IDS.length).map((port) => `127.0.0.1:${port}`);
  const [secured, external, closed] = [takeAddresses(), takeAddresses(), takeAddresses()];
  const configure: ConfigureBroker = (nodeId, listener) => {
    const list = (externals: string[]) => `${listener},SASL_PLAINTEXT://${secured[nodeId - 1]},EXTERNAL://${externals[nodeId - 1]}`;
    return {
      listeners: list(external),
      "advertised.listeners": list(closed),
      "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT,EXTERNAL:PLAINTEXT",
      "sasl.enabled.mechanisms": "SCRAM-SHA-512",
      "authorizer.class.name": STANDARD_AUTHORIZER,
      "super.users": "User:ANONYMOUS",
      "console.access": "open",
      "offsets.retention.minutes": "1",
      "offsets.retention.check.interval.ms": "15000",
    };
  };
  return { listeners: { secured: secured.join(), misadvertised: external.join() }, configure };
}

async function observe(stage: Stage, cases: readonly Case[], strays: Map<string, string>): Promise<void> {
  for (const each of cases) each.noteClients();
  for (const finding of await readFindings(stage.kafka)) {
    const concerned = cases.filter((each) => each.isAbout(finding));
    for (const each of concerned) each.noteFinding(finding);
    if (concerned.length === 0 && finding.code !== "findings-partial") strays.set(finding.code, finding.message);
  }
  for (const application of (await readApplications(stage.kafka, { isFailing: true }, POLL_MS)).applications) {
    const concerned = cases.find((each) => each.hasApplication(application.clientId));
    for (const error of listProblems(application)) concerned?.noteError(application.clientId, error);
  }
}

/** Returns the failures. */
export async function runSilentMistakes({ executable, only, minutes, stays, say }: MistakeOptions): Promise<string[]> {
  await buildApplications();
  const { listeners, configure } = planBrokers();
  await using stage = new Stage(executable, configure);
  const cases = MISTAKES.flatMap((mistake) =>
    Object.entries(mistake.casts).map(([library, cast]) => new Case(mistake, new Scene(stage, listeners, library as Library, cast), say)),
  ).filter(({ title }) => only.test(title));
  if (cases.length === 0) throw new Error(`no case matches ${only}`);
  await stage.start();
  say(`${cases.length} cases; bootstrap ${stage.bootstrap}; console ${stage.brokers.originOf(1)}`);
  for (const each of cases) await each.start();

  const strays = new Map<string, string>();
  while (stage.elapsedMs < minutes * 60_000 && (await stage.pause(POLL_MS))) {
    await observe(stage, cases, strays).catch((error: unknown) => say(`${stage.time} the findings were not read: ${error}`));
  }
  const failures = [
    ...stage.failures,
    ...cases.flatMap((each) => each.listFailures()),
    ...[...strays].map(([code, message]) => `${code} belongs to no case: ${message}`),
  ];
  say(["", ...cases.map((each) => each.describe()), "", ...failures.map((failure) => `FAILED: ${failure}`)].join("\n"));
  say(`${cases.length} cases, ${failures.length} failures`);
  if (stays) {
    say(`Still running as process ${process.pid}; bootstrap ${stage.bootstrap}; console ${stage.brokers.originOf(1)}`);
    await stage.pause(Number.POSITIVE_INFINITY);
  }
  return failures;
}

if (import.meta.main) {
  const { values } = parseArgs({
    options: {
      executable: { type: "string", default: weirExecutable },
      only: { type: "string", default: "" },
      minutes: { type: "string", default: "9" },
      stay: { type: "boolean", default: false },
    },
  });
  const minutes = Number(values.minutes);
  if (!(minutes > 0)) throw new Error(`--minutes needs a positive number, not "${values.minutes}"`);
  const whyNot = whyNoApplications();
  if (whyNot !== undefined) throw new Error(whyNot);
  const options = { executable: resolve(values.executable), only: new RegExp(values.only), minutes, stays: values.stay, say: console.log };
  process.exit((await runSilentMistakes(options)).length === 0 ? 0 : 1);
}
