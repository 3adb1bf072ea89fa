/** The file of `weir user create --client-file`, with which `weir` and the clients of librdkafka log in as the new user. */
import { rmSync, writeFileSync } from "node:fs";
import { formatHostAndPort } from "../../../base/ip-address.ts";
import { usage } from "../../../base/trouble.ts";
import type { ScramUser } from "../../../client/admin/users.ts";
import { describeFileError } from "../../../config/sources/config-files.ts";
import { type BrokerFlags, readSubcommandSettings } from "../broker-session.ts";

/** The settings that say which brokers to trust. All others are left out, because they may hold the administrator's secrets. */
const TRUST_KEYS = ["ssl.ca.location", "ssl.truststore.location", "ssl.truststore.type", "ssl.endpoint.identification.algorithm"];

/** The file exists from its construction on. Unless `keep` is called, its disposal deletes it. */
export class ClientFile implements Disposable {
  readonly #path: string;
  #isKept = false;

  /** `flags` are the command's own, whose brokers and trust the file gets. Throws Trouble "usage". */
  constructor(path: string, flags: BrokerFlags, { name, credentials }: ScramUser, password: string) {
    if ([name, password].some((text) => text !== text.trim()))
      throw usage("a file of settings cannot hold a name or a password with an outer space", "remove the space, or --client-file");
    const { bootstrap, tls, properties } = readSubcommandSettings(flags, undefined, TRUST_KEYS);
    const settings = [
      ["bootstrap.servers", bootstrap.map(({ host, port }) => formatHostAndPort(host, port)).join()],
      ["security.protocol", tls === undefined ? "SASL_PLAINTEXT" : "SASL_SSL"],
      ...(properties?.values ?? []),
      ["sasl.mechanism", credentials.at(-1)?.mechanism],
      ["sasl.username", name],
      ["sasl.password", password],
    ];
    try {
      writeFileSync(path, settings.map(([key, value]) => `${key}=${value}\n`).join(""), { flag: "wx", mode: 0o600 });
    } catch (error) {
      throw usage(`the file of --client-file cannot be created: ${describeFileError(error)}`, "name a new file that this user can write");
    }
    this.#path = path;
  }

  keep(): void {
    this.#isKept = true;
  }

  [Symbol.dispose](): void {
    if (!this.#isKept) rmSync(this.#path, { force: true });
  }
}
