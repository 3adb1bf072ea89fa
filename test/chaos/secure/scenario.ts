/**
 * The life of a cluster that is secured while clients work: from PLAINTEXT to SASL_SSL in the order of docs/security.md, then new
 * certificates, permissions that are taken away, and administrators that are lost and regained.
 */
import { connect } from "node:tls";
import { mustRunTool } from "../../support/tools.ts";
import { weirExecutable } from "../../support/weir-process.ts";
import { expectNoErrors, type RoundFigures, restart, type Scenario, toStats } from "../cluster/scenarios.ts";
import type { Stage } from "../cluster/stage.ts";
import { Access } from "./access.ts";
import type { Credentials, Step } from "./credentials.ts";
import { Ledger } from "./ledger.ts";

/** What the load and the application on librdkafka need. */
const APP_PERMISSIONS = ["--allow-principal", "User:app", "--producer", "--consumer", "--topic", "*", "--group", "*"];

/** Restarts of all brokers: before clients move, and after it. */
export interface Pace {
  readonly before: readonly Step[];
  readonly after: readonly Step[];
  /** Clients are replaced once more, so that all meet the new certificates. */
  readonly reconnects: boolean;
}

export const EACH_STEP: Pace = { before: ["second listener", "log only"], after: ["obeyed", "closed"], reconnects: true };
export const FEW_RESTARTS: Pace = { before: ["log only"], after: ["closed"], reconnects: false };

export function secureScenario(credentials: Credentials, pace: Pace): Scenario {
  return {
    about: "from PLAINTEXT to SASL_SSL, new certificates, administrators lost and regained",
    round: (stage) => new SecuredCluster(stage, credentials, pace).run(),
  };
}

class SecuredCluster {
  readonly #stage: Stage;
  readonly #credentials: Credentials;
  readonly #ledger = new Ledger();
  readonly #access: Access;
  readonly #pace: Pace;

  constructor(stage: Stage, credentials: Credentials, pace: Pace) {
    this.#stage = stage;
    this.#pace = pace;
    this.#credentials = credentials;
    this.#access = new Access(
      credentials,
      stage.cluster.brokers.map(({ nodeId }) => nodeId),
    );
  }

  async run(): Promise<RoundFigures> {
    const { clients, cluster, findings } = this.#stage;
    await mustRunTool([
      weirExecutable,
      "topic",
      "create",
      this.#ledger.topic,
      "--partitions",
      "4",
      "--bootstrap-server",
      cluster.bootstrap,
    ]);
    try {
      await this.#ledger.deploy({ "bootstrap.servers": cluster.bootstrap });
      await this.#ledger.waitWorking();
      await clients.begin();
      await this.#moveToLogins();
      const renewed = await this.#renewCertificates();
      const losses = await this.#takePermissionsAway();
      await this.#loseAndRegainAdministrators();
      await clients.markFault();
      const seen = await this.#stage.waitAccepting();
      expectNoErrors(this.#stage, seen);
      findings.push(...(await this.#ledger.finish(this.#credentials.librdkafkaSettings("app"))));
      if (clients.errors !== "") findings.push(`clients reported: ${clients.errors}`);
      const { accepted: _, ...figures } = toStats(seen);
      return { ...figures, renewed, ...losses };
    } finally {
      await this.#ledger.kill();
    }
  }

  async #restartAll(step: Step): Promise<void> {
    this.#stage.say(`step "${step}"`);
    this.#credentials.step = step;
    for (const broker of this.#stage.cluster.brokers) await restart(this.#stage, broker);
  }

  async #moveToLogins(): Promise<void> {
    for (const step of this.#pace.before) await this.#restartAll(step);
    await this.#access.mustAcl("admin", 1, "add", ...APP_PERMISSIONS);
    await this.#access.mustAcl("admin", 2, "add", "--allow-principal", "User:operator", "--cluster");
    await this.#access.mustAcl(
      "admin",
      3,
      "add",
      "--allow-principal",
      "User:leaver",
      "--consumer",
      "--topic",
      this.#ledger.topic,
      "--group",
      "*",
    );
    this.#stage.say("clients move one by one");
    await this.#stage.clients.secure(this.#credentials.loadFile);
    await this.#ledger.deploy(this.#credentials.librdkafkaSettings("app"));
    await this.#ledger.waitWorking();
    for (const step of this.#pace.after) await this.#restartAll(step);
  }

  /** Until each broker shows the new one to who connects. */
  async #renewCertificates(): Promise<number> {
    this.#stage.say("new certificates, by another authority");
    const began = performance.now();
    for (const { nodeId } of this.#stage.cluster.brokers) this.#credentials.renew(nodeId, "Second");
    await this.#stage.waitUntil("every broker has its new certificate", async () => {
      const issuers = await Promise.all(this.#stage.cluster.brokers.map(({ nodeId }) => readIssuer(this.#credentials.placeOf(nodeId))));
      return issuers.every((issuer) => issuer === "Second");
    });
    const tookMs = performance.now() - began;
    if (this.#pace.reconnects) await this.#stage.clients.secure(this.#credentials.loadFile);
    return tookMs;
  }

  async #takePermissionsAway(): Promise<RoundFigures> {
    const { topic } = this.#ledger;
    const rightGone = await this.#access.measureLoss("leaver", topic, () =>
      this.#access.mustAcl("admin", 2, "remove", "--allow-principal", "User:leaver", "--consumer", "--topic", topic, "--group", "*"),
    );
    await this.#access.mustAcl("admin", 1, "add", "--allow-principal", "User:leaver", "--consumer", "--topic", topic, "--group", "*");
    const userGone = await this.#access.measureLoss("leaver", topic, () => this.#access.deleteUser("admin", 1, "leaver"));
    return { rightGone, userGone };
  }

  /** The super user is deleted, and a DENY for everybody stops the other administrator. Both come back through one broker with another super user. */
  async #loseAndRegainAdministrators(): Promise<void> {
    const { cluster, findings, say } = this.#stage;
    const denial = ["--deny-principal", "User:*", "--cluster"];
    await this.#access.mustAcl("operator", 1, "list");
    await this.#access.mustAcl("operator", 1, "add", ...denial);
    await this.#access.deleteUser("admin", 2, "admin");
    for (const { nodeId } of cluster.brokers) {
      const refusal = await this.#access.findRefusal("admin", nodeId);
      if (refusal !== "sasl-authentication-failed") findings.push(`the deleted administrator met ${refusal} at broker ${nodeId}`);
      const { exitCode } = await this.#access.acl("operator", nodeId, "remove", ...denial);
      if (exitCode === 0) findings.push(`broker ${nodeId} let an administrator remove the ACL that denied it`);
    }
    say("no administrator is left");
    const rescuer = cluster.brokers[2] ?? cluster.brokers[0]!;
    this.#credentials.rescuer = rescuer.nodeId;
    await restart(this.#stage, rescuer);
    await this.#access.mustAcl("rescue", rescuer.nodeId, "remove", ...denial);
    // The broker was also started with the deleted user, which must not have come back by that.
    await this.#access.createUser("rescue", rescuer.nodeId, "admin");
    for (const { nodeId } of cluster.brokers) {
      await this.#access.mustAcl("operator", nodeId, "list");
      await this.#access.mustAcl("admin", nodeId, "list");
    }
    say("administrators are back");
  }
}

/** Common name of who has signed a broker's certificate. */
function readIssuer(place: string): Promise<string> {
  const [host = "", port] = place.split(":");
  return new Promise((resolve, reject) => {
    const socket = connect({ host, port: Number(port), rejectUnauthorized: false }, () => {
      resolve(String(socket.getPeerCertificate().issuer.CN));
      socket.end();
    });
    socket.on("error", reject);
  });
}
