/**
 * Reads the client settings of cluster links from the files `NAME.properties` in `link.dir`. Credentials for a source can only be given in
 * such a file, together with the source's address. The file is read for each new connection. It is parsed again if it has changed, or if a
 * file that it refers to has.
 */
import { join } from "node:path";
import { decodeTextFile } from "../../base/text/text-file.ts";
import { keepTrouble, nonRetryable, type Trouble, usage } from "../../base/trouble.ts";
import { type ClientSettings, type ClientSettingsInput, readClientSettings } from "../../client/settings/client-settings.ts";
import type { TokenWorld } from "../../client/settings/token-source.ts";
import { describeFileError, exists } from "../../config/sources/config-files.ts";
import type { ProviderWorld } from "../../config/sources/providers.ts";

export interface LinkFilesOptions extends TokenWorld {
  readonly nodeId: number;
  /** The value of `link.dir`. It is empty if there is none. */
  readonly directory: string;
  readonly secrets: ProviderWorld;
}

interface Parsed {
  readonly settings: ClientSettings;
  /** The contents of the link's properties file and of the files that it refers to, by path. They are compared to detect changes. */
  readonly contents: ReadonlyMap<string, Uint8Array>;
}

/**
 * The pattern that a link's name must match before its file is looked up. It allows no slash, so the path cannot lead out of `link.dir`.
 */
const FILE_NAME = /^[\w.-]+$/;
/** The maximum number of parsed link settings files in the cache. A limit is needed because dry runs can use any number of link names. */
const MAX_PARSED = 100;

export const SOURCE_ANSWER_MS = 15_000;

export function getLinkDefaults(name: string): NonNullable<ClientSettingsInput["defaults"]> {
  return { clientId: `weir-link-${name}`, connectTimeoutMs: 5_000, requestTimeoutMs: SOURCE_ANSWER_MS };
}

export class LinkFiles {
  readonly #options: LinkFilesOptions;
  readonly #parsed = new Map<string, Parsed>();

  constructor(options: LinkFilesOptions) {
    this.#options = options;
  }

  has(name: string): boolean {
    const path = this.#tryGetPath(name);
    return path !== undefined && exists(this.#options.secrets.files, path);
  }

  /**
   * Returns the client settings from the link's file `NAME.properties`. The result is cached, and is the same object until a file changes.
   * Throws an error with the code "link-file-missing" or "link-file-invalid".
   */
  read(name: string): ClientSettings {
    const known = this.#parsed.get(name);
    if (known !== undefined && this.#isCurrent(known)) return known.settings;
    this.#parsed.delete(name);
    const parsed = this.#parse(name);
    if (this.#parsed.size >= MAX_PARSED) this.#parsed.clear();
    this.#parsed.set(name, parsed);
    return parsed.settings;
  }

  #tryGetPath(name: string): string | undefined {
    const { directory } = this.#options;
    return directory === "" || !FILE_NAME.test(name) ? undefined : join(directory, `${name}.properties`);
  }

  #isCurrent({ contents }: Parsed): boolean {
    try {
      return contents.entries().every(([path, bytes]) => Buffer.compare(this.#options.secrets.files.read(path), bytes) === 0);
    } catch {
      return false;
    }
  }

  #parse(name: string): Parsed {
    const { nodeId, secrets, askWeb, clock, getGssapi } = this.#options;
    const path = this.#tryGetPath(name);
    const missing = (message: string): Trouble => {
      const remedy = `name the source with --from, or give every broker the file ${name}.properties in its link.dir`;
      return nonRetryable("link-file-missing", `broker ${nodeId} ${message}`, remedy);
    };
    if (path === undefined) throw missing(`has no file ${name}.properties, because link.dir is not set`);
    const contents = new Map<string, Uint8Array>();
    const read = (each: string): Uint8Array => {
      const bytes = secrets.files.read(each);
      contents.set(each, bytes);
      return bytes;
    };
    let bytes: Uint8Array;
    try {
      bytes = read(path);
    } catch (error) {
      throw missing(`cannot read ${path}: ${describeFileError(error)}`);
    }
    try {
      const text = decodeTextFile(bytes, (problem, remedy) => usage(`it ${problem}`, remedy));
      const world = { environment: secrets.environment, files: { read, getRealPath: (each: string) => secrets.files.getRealPath(each) } };
      const given = { bootstrapServer: undefined, properties: [], file: { path, text }, defaults: getLinkDefaults(name) };
      return { settings: readClientSettings({ ...given, world, readFile: read, tokenWorld: { askWeb, clock, getGssapi } }), contents };
    } catch (error) {
      const { message, remedy = "correct the file" } = keepTrouble(error);
      throw nonRetryable("link-file-invalid", `broker ${nodeId} cannot use ${path}: ${message}`, remedy);
    }
  }
}
