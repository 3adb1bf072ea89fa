/** The ports of share groups in memory, as the group coordinator uses them. A test can fail, lose or delay their calls. */
import type {
  ShareOwnersPort,
  SharePartitionKey,
  ShareStatePort,
  ShareStateRefusal,
  ShareSummary,
} from "../../../src/coordinator/share-state-port.ts";

type Done = "done" | ShareStateRefusal;

export const nameOfKey = ({ groupId, topicId, partition }: SharePartitionKey): string => `${groupId}:${topicId}:${partition}`;

export class FakeShareState implements ShareStatePort {
  readonly states = new Map<string, ShareSummary>();
  /** What happens to a change. All but "done" answer "not-now": "unanswered" makes it at once, and "late" puts it into `late`. */
  fate: (key: SharePartitionKey) => "done" | "refused" | "unanswered" | "late" = () => "done";
  readonly late: (() => void)[] = [];
  #created = 0;

  async initialize(key: SharePartitionKey, stateEpoch: number, startOffset: number): Promise<Done> {
    return this.#change(key, () => {
      const storedEpoch = this.states.get(nameOfKey(key))?.stateEpoch ?? -1;
      if (storedEpoch < stateEpoch)
        this.states.set(nameOfKey(key), { stateEpoch, createdMs: ++this.#created, startOffset, leaderEpoch: 0, finishedCount: 0 });
      return storedEpoch > stateEpoch ? "version-fenced" : "done";
    });
  }

  async delete(key: SharePartitionKey, createdMs?: number): Promise<Done> {
    return this.#change(key, () => {
      const storedMs = this.states.get(nameOfKey(key))?.createdMs ?? createdMs;
      if (createdMs !== undefined && storedMs !== createdMs) return "version-fenced";
      this.states.delete(nameOfKey(key));
      return "done";
    });
  }

  async summarize(key: SharePartitionKey): Promise<ShareSummary | ShareStateRefusal> {
    return this.fate(key) === "refused" ? "not-now" : (this.states.get(nameOfKey(key)) ?? "not-initialized");
  }

  read(): never {
    throw new Error("only the owner of a partition reads its state");
  }

  write(): never {
    throw new Error("only the owner of a partition writes its state");
  }

  #change(key: SharePartitionKey, make: () => Done): Done {
    const fate = this.fate(key);
    if (fate === "done") return make();
    if (fate === "unanswered") make();
    if (fate === "late") this.late.push(make);
    return "not-now";
  }
}

export class FakeShareOwners implements ShareOwnersPort {
  readonly dropped: string[] = [];
  readonly watched: string[] = [];
  /** Of every partition. Undefined: no owner is reached. */
  end: number | undefined = 0;

  async dropWindow(key: SharePartitionKey): Promise<boolean> {
    this.dropped.push(nameOfKey(key));
    return this.end !== undefined;
  }

  async watch(key: SharePartitionKey): Promise<void> {
    this.watched.push(nameOfKey(key));
  }

  async readEnd(): Promise<number | undefined> {
    return this.end;
  }
}
