/** A broker without logins, as the source of a link. */
import { TemporaryFolder } from "./temporary.ts";
import { WeirProcess } from "./weir-process.ts";

export class LinkSource {
  readonly #folder: TemporaryFolder;
  readonly weir: WeirProcess;

  private constructor(folder: TemporaryFolder, weir: WeirProcess) {
    this.#folder = folder;
    this.weir = weir;
  }

  /** Each topic has one partition and one record. */
  static async start(topics: readonly string[]): Promise<LinkSource> {
    const folder = new TemporaryFolder("link-source");
    const settings = { cloud: "none", "offsets.topic.num.partitions": "1" };
    const source = new LinkSource(folder, await WeirProcess.start({ folder: folder.path, settings }));
    for (const name of topics) {
      await source.must("POST", "/topics", { name, partitions: 1 });
      await source.must("POST", `/topics/${name}/records`, "first");
    }
    return source;
  }

  /** `path` is below /api/v1. Throws unless the answer is a success. */
  async must(method: string, path: string, body: unknown): Promise<void> {
    const init = { method, headers: { "content-type": "application/json" }, body: JSON.stringify(body) };
    const answer = await fetch(`http://${this.weir.host}:${this.weir.httpPort}/api/v1${path}`, init);
    if (!answer.ok) throw new Error(`${method} ${path}: ${answer.status} ${await answer.text()}`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.weir.kill();
    this.#folder[Symbol.dispose]();
  }
}
