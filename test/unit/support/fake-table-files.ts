/** The files of any number of tables, in memory. */
import { Trouble } from "../../../src/base/trouble.ts";
import type { ListedFile, OpenTableFiles, TableFiles } from "../../../src/table/files/table-files.ts";

export type FileCall = "write" | "read" | "list" | "delete";

export class FakeTableFiles implements TableFiles {
  /** By URI. */
  readonly stored = new Map<string, Uint8Array>();
  readonly calls: Record<FileCall, number> = { write: 0, read: 0, list: 0, delete: 0 };
  readBytes = 0;
  writtenBytes = 0;
  pageSize = 1_000;
  /** Runs before each request. It may wait or throw. */
  before: (call: FileCall, path: string) => void | Promise<void> = () => undefined;
  readonly open: OpenTableFiles = async () => this;

  async write(path: string, bytes: Uint8Array): Promise<void> {
    await this.#begin("write", path);
    this.writtenBytes += bytes.length;
    this.stored.set(path, new Uint8Array(bytes));
  }

  async read(path: string, range?: { start: number; end: number }): Promise<Uint8Array> {
    await this.#begin("read", path);
    const bytes = this.stored.get(path)?.slice(range?.start, range?.end);
    if (bytes === undefined) throw new Trouble({ code: "table-file-missing", message: `${path} does not exist`, retryable: true });
    this.readBytes += bytes.length;
    return bytes;
  }

  async *list(prefix: string, after = ""): AsyncIterable<readonly ListedFile[]> {
    for (let last = after; ;) {
      await this.#begin("list", prefix);
      const paths = [...this.stored.keys()].filter((path) => path.startsWith(prefix) && path > last).sort();
      const page = paths.slice(0, this.pageSize).map((path) => ({ path, sizeBytes: this.stored.get(path)!.length }));
      if (page.length > 0) yield page;
      if (paths.length <= this.pageSize) return;
      last = page.at(-1)!.path;
    }
  }

  async delete(paths: readonly string[]): Promise<void> {
    await this.#begin("delete", paths[0] ?? "");
    for (const path of paths) this.stored.delete(path);
  }

  async #begin(call: FileCall, path: string): Promise<void> {
    this.calls[call]++;
    await this.before(call, path);
  }
}
