/** What brokers and clients of a secured cluster need: certificates, users with their passwords, and the settings of each step of the move. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { ClientTls } from "../../../src/base/transport.ts";
import { TestAuthority } from "../../support/certificates.ts";
import { getFreePorts } from "../../support/ports.ts";
import type { WeirOptions } from "../../support/weir-process.ts";

/** In the order of docs/security.md. */
export type Step = "plain" | "second listener" | "log only" | "obeyed" | "closed";
const steps: readonly Step[] = ["plain", "second listener", "log only", "obeyed", "closed"];

/**
 * `admin` is a super user, `operator` has permissions by ACLs, `app` is what the load logs in as, `leaver` loses what it has, `rescue`
 * comes after a lock-out.
 */
export type User = "admin" | "operator" | "app" | "leaver" | "rescue";
export const mechanism = "SCRAM-SHA-512";

export class Credentials {
  step: Step = "plain";
  /** The broker that may be repaired through after a lock-out. */
  rescuer: number | undefined;
  readonly #folder: string;
  readonly #ports: readonly number[];
  readonly #authorities = [new TestAuthority("First"), new TestAuthority("Second")] as const;

  constructor(folder: string, brokers: number) {
    this.#folder = folder;
    this.#ports = getFreePorts(brokers);
    for (let nodeId = 1; nodeId <= brokers; nodeId++) this.renew(nodeId, "First");
    for (const user of ["admin", "operator", "app", "leaver", "rescue"] as const) {
      writeFileSync(this.#file(`${user}.password`), `${this.passwordOf(user)}\n`);
      writeFileSync(
        this.propertiesOf(user),
        Object.entries(this.#javaSettings(user))
          .map((pair) => `${pair.join("=")}\n`)
          .join(""),
      );
    }
    writeFileSync(this.#file("ca.pem"), this.#trusted);
    writeFileSync(
      this.loadFile,
      JSON.stringify({ bootstrap: this.bootstrap, authorities: this.#trusted, user: "app", password: this.passwordOf("app") }),
    );
  }

  /** A new certificate in the broker's file, by one of two authorities. Clients trust both. */
  renew(nodeId: number, authority: "First" | "Second"): void {
    const { cert, key } = this.#authorities[authority === "First" ? 0 : 1].issue(`broker-${nodeId}`);
    writeFileSync(this.#file(`broker-${nodeId}.pem`), key + cert);
  }

  get #trusted(): string {
    return this.#authorities.map(({ cert }) => cert).join("");
  }

  get #isFromStep(): (step: Step) => boolean {
    return (step) => steps.indexOf(this.step) >= steps.indexOf(step);
  }

  /** For the next start of a broker. */
  ownOf(nodeId: number, plainPort: number): Pick<WeirOptions, "settings" | "args"> {
    const isFrom = this.#isFromStep;
    if (!isFrom("second listener")) return {};
    const isRescuer = nodeId === this.rescuer;
    const first: readonly User[] = isRescuer ? ["rescue", "admin"] : ["admin", "operator", "app", "leaver"];
    return {
      settings: {
        listeners: [...(isFrom("closed") ? [] : [`PLAINTEXT://127.0.0.1:${plainPort}`]), `SASL_SSL://${this.placeOf(nodeId)}`].join(","),
        "sasl.enabled.mechanisms": mechanism,
        "ssl.keystore.type": "PEM",
        "ssl.keystore.location": this.#file(`broker-${nodeId}.pem`),
        ...(isFrom("log only")
          ? {
              "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
              "super.users": isRescuer ? "User:admin;User:rescue" : "User:admin",
              "authorizer.log.only": `${!isFrom("obeyed")}`,
            }
          : {}),
      },
      args: isFrom("log only") && (isRescuer || !isFrom("closed")) ? first.flatMap((user) => ["--add-scram", this.#firstUser(user)]) : [],
    };
  }

  #firstUser(user: User): string {
    return `${mechanism}=[name=${user},password-file=${this.#file(`${user}.password`)}]`;
  }

  placeOf(nodeId: number): string {
    return `127.0.0.1:${this.#ports[nodeId - 1]}`;
  }

  /** Of the listeners with TLS and a login. */
  get bootstrap(): string {
    return this.#ports.map((port) => `127.0.0.1:${port}`).join(",");
  }

  passwordOf(user: User): string {
    return `password of ${user}`;
  }

  get tls(): ClientTls {
    return { ca: this.#trusted, verify: "host" };
  }

  /** For --command-config. */
  propertiesOf(user: User): string {
    return this.#file(`${user}.properties`);
  }

  /** For `LoadClients.secure`. */
  get loadFile(): string {
    return this.#file("load.json");
  }

  /** For librdkafka. */
  librdkafkaSettings(user: User): Readonly<Record<string, string>> {
    return {
      "bootstrap.servers": this.bootstrap,
      "security.protocol": "SASL_SSL",
      "ssl.ca.location": this.#file("ca.pem"),
      "sasl.mechanism": mechanism,
      "sasl.username": user,
      "sasl.password": this.passwordOf(user),
    };
  }

  #javaSettings(user: User): Readonly<Record<string, string>> {
    const login = "org.apache.kafka.common.security.scram.ScramLoginModule";
    return {
      "security.protocol": "SASL_SSL",
      "ssl.truststore.type": "PEM",
      "ssl.truststore.location": this.#file("ca.pem"),
      "sasl.mechanism": mechanism,
      "sasl.jaas.config": `${login} required username="${user}" password="${this.passwordOf(user)}";`,
    };
  }

  #file(name: string): string {
    return join(this.#folder, name);
  }
}
