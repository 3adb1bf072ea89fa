/** Writes to each log at a steady pace, and looks for its leader before each record. So it shows which logs are served. */
import type { LogModel } from "../../checkers/history.ts";
import { ignoreLoss } from "../consumer-groups/consumer-requests.ts";
import { SimConnection } from "../sim-client.ts";
import type { ClientPlace } from "../sim-clients.ts";
import type { WorkloadContext } from "../workload.ts";
import { produceOnce } from "../zombies/produce-once.ts";

const WRITE_EVERY_MS = 700;

export class FollowingWriter {
  readonly logs: readonly LogModel[];
  /** When the last record was sent that was acknowledged. */
  readonly #servedMs = new Map<LogModel, number>();
  readonly #longestPauseMs = new Map<LogModel, number>();
  readonly #beganMs: number;
  #isOver = false;

  constructor(clients: WorkloadContext, logs: readonly LogModel[]) {
    this.logs = logs;
    this.#beganMs = clients.history.nowMs;
    const place = clients.place("following-writer");
    const writing = logs.map((log) => this.#write(place, log, () => this.#isOver || clients.isHealed()));
    clients.begin(
      `following-writer-${clients.history.nowMs}`,
      Promise.all(writing).then(() => {}),
    );
  }

  listUnserved(sinceMs: number): readonly LogModel[] {
    return this.logs.filter((log) => (this.#servedMs.get(log) ?? 0) < sinceMs);
  }

  /** Between two records that were acknowledged. */
  getLongestPauseMs(log: LogModel): number {
    return this.#longestPauseMs.get(log) ?? 0;
  }

  stop(): void {
    this.#isOver = true;
  }

  #noteServed(log: LogModel, sentMs: number): void {
    this.#longestPauseMs.set(log, Math.max(this.getLongestPauseMs(log), sentMs - (this.#servedMs.get(log) ?? this.#beganMs)));
    this.#servedMs.set(log, sentMs);
  }

  async #write(place: ClientPlace, log: LogModel, isOver: () => boolean): Promise<void> {
    const { process, network, history } = place;
    while (!isOver()) {
      const leader = await place.routes?.tryFind(log);
      const connection = leader !== undefined && (await SimConnection.open(process, network, leader).catch(ignoreLoss));
      if (connection !== false) {
        place.routes?.adopt(connection);
        const sentMs = history.nowMs;
        if (await produceOnce(place, connection, log).catch(ignoreLoss)) this.#noteServed(log, sentMs);
        connection.close();
      }
      await process.clock.sleep(WRITE_EVERY_MS);
    }
  }
}
