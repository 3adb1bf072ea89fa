/** The clients of topics with a long past: archivists, who write and change them, and a reader of their old records. */
import type { ArchiveLog } from "../../checkers/archive-model.ts";
import type { ClientPlace } from "../sim-clients.ts";
import type { Workload, WorkloadContext } from "../workload.ts";
import { ArchiveReader } from "./archive-reader.ts";
import { Archivist } from "./archivist.ts";

export interface PagesPlan {
  /** Each has topics of its own. */
  readonly archivists: number;
  /** All times that keep a record or an object are so many times longer than the shortest. A slow hour is cheap. */
  readonly slowness: number;
  /** Of a round of `soak.ts --pages`, so many seeds run this, each for so many minutes at most. */
  readonly soakShare: number;
  readonly soakMinutes: number;
}

export class SimArchives implements Workload {
  readonly #context: WorkloadContext;
  readonly #plan: PagesPlan;
  readonly #archivists: Archivist[] = [];
  #reader: ArchiveReader | undefined;

  constructor(context: WorkloadContext, plan: PagesPlan) {
    this.#context = context;
    this.#plan = plan;
  }

  async prepare(): Promise<void> {}

  start(): void {
    const { scenario, lasting, place, begin, readImage } = this.#context;
    for (let index = 0; index < this.#plan.archivists; index++) {
      const archivist = new Archivist(lasting("archivist", index), `archive-${index}`, readImage, this.#plan.slowness);
      this.#archivists.push(archivist);
      begin(`archivist-${index}`, archivist.run());
    }
    this.#reader = new ArchiveReader(place("archive-reader", 3 * scenario.pauseMs), readImage);
    begin(
      "archive-reader",
      this.#reader.run(() => this.#listLogs()),
    );
  }

  stop(): void {
    for (const client of [...this.#archivists, this.#reader]) client?.stop();
  }

  /** Nothing is cached then. */
  checkAfterRestart(driver: ClientPlace): Promise<void> {
    return new ArchiveReader(driver, this.#context.readImage).readAll(this.#listLogs());
  }

  #listLogs(): readonly ArchiveLog[] {
    return this.#archivists.flatMap(({ archives }) => archives.flatMap(({ logs }) => logs));
  }
}
