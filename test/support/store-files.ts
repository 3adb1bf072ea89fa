/** Certificates and stores in a folder, made with the tools that users make them with: openssl and keytool. */
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Identity } from "./certificates.ts";
import { TemporaryFolder } from "./temporary.ts";
import { hasTool } from "./tools.ts";

export const hasStoreTools = hasTool("openssl") && hasTool("keytool");
export const noStoreTools = "needs openssl and a JDK's keytool";

const P256 = "ec -pkeyopt ec_paramgen_curve:P-256";

export class StoreFiles extends TemporaryFolder {
  readonly #chains = new Map<string, readonly string[]>();

  file(name: string): string {
    return join(this.path, name);
  }

  read(name: string): string {
    return readFileSync(this.file(name), "utf8");
  }

  write(name: string, content: string | Uint8Array): string {
    writeFileSync(this.file(name), content);
    return this.file(name);
  }

  /** `command` is split at blanks, and `more` is not. */
  run(command: string, ...more: readonly string[]): string {
    const [program = "", ...args] = command.split(" ");
    const quickStart = program === "keytool" ? ["-J-XX:TieredStopAtLevel=1", "-J-XX:+UseSerialGC"] : [];
    const options = { cwd: this.path, stdio: "pipe", env: { ...process.env, LC_ALL: "C.UTF-8" } } as const;
    return execFileSync(program, [...args, ...more, ...quickStart], options).toString();
  }

  /** Writes NAME.key, NAME.pem for localhost, and NAME.chain, which has the certificates up to the root. */
  issue(name: string, { by = "", isAuthority = false, key = P256, days = 2 } = {}): void {
    const signer = by === "" ? "" : ` -CA ${by}.pem -CAkey ${by}.key`;
    const extensions = `-addext basicConstraints=CA:${isAuthority} -addext subjectAltName=DNS:localhost,IP:127.0.0.1`;
    const output = `-keyout ${name}.key -out ${name}.pem`;
    this.run(`openssl req -x509 -newkey ${key} -nodes -days ${days} -subj /CN=${name} ${extensions} ${output}${signer}`);
    const chain = [name, ...(this.#chains.get(by) ?? [])];
    this.#chains.set(name, chain);
    this.write(`${name}.chain`, chain.map((each) => this.read(`${each}.pem`)).join(""));
  }

  /** The key with its whole chain. */
  identity(name: string): Identity {
    return { cert: this.read(`${name}.chain`), key: this.read(`${name}.key`) };
  }

  /** A PKCS12 file with the key and the chain of `name`. */
  exportPkcs12(name: string, output: string, password: string, ...options: readonly string[]): string {
    this.run(
      `openssl pkcs12 -export -name ${name} -inkey ${name}.key -in ${name}.chain -out ${output} -passout`,
      `pass:${password}`,
      ...options,
    );
    return this.file(output);
  }

  /** Adds the key and the chain of `name` to a store of keytool. */
  importKey(name: string, store: string, { type = "JKS", password = "store-secret", keyPassword = "" } = {}): string {
    this.exportPkcs12(name, "import.p12", "import");
    const source = `-srckeystore import.p12 -srcstorepass import -srcalias ${name}`;
    const passwords = ["-deststorepass", password, "-destkeypass", keyPassword || password];
    this.run(`keytool -importkeystore ${source} -destkeystore ${store} -deststoretype ${type}`, ...passwords);
    return this.file(store);
  }

  /** Adds the certificate of `name` to a store of keytool. */
  importCertificate(name: string, store: string, { type = "JKS", password = "store-secret" } = {}): string {
    this.run(
      `keytool -importcert -noprompt -alias ca-${name} -file ${name}.pem -keystore ${store} -storetype ${type} -storepass`,
      password,
    );
    return this.file(store);
  }
}
