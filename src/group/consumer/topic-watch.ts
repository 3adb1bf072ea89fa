/** Detects topics that are created, deleted or get more partitions, so that consumer groups recheck their subscriptions. */
import type { ImageView, TopicView } from "../../metadata/cluster-metadata.ts";

/** How many creations and deletions of topics are remembered. A caller that has missed more must scan all topics again. */
const MOST_CHANGES = 10_000;

/** Only these fields of a topic are kept, because an outdated `TopicView` would keep all the topic's old metadata in memory. */
type WatchedTopic = Pick<TopicView, "name" | "partitionCount">;

export class TopicWatch {
  readonly #topics = new Map<string, WatchedTopic>();
  #version: number;
  /** The names of created and deleted topics, oldest first. */
  #changed: string[] = [];
  /** The number of changes that were dropped from the start of `#changed`. */
  #forgotten = 0;
  #image: ImageView;

  constructor(image: ImageView) {
    this.#version = image.slot;
    this.#image = image;
    for (const topic of image.topics()) this.#keep(topic);
  }

  /**
   * A version number of the cluster's set of topics. It increases when topics are created, deleted or get more partitions. It is at least
   * the metadata log position (the slot) of the last such change, so it does not decrease across a restart.
   */
  get version(): number {
    return this.#version;
  }

  get topicCount(): number {
    return this.#topics.size;
  }

  /** The number of topic creations and deletions seen so far. A caller passes it to `changesSince` later. */
  get position(): number {
    return this.#forgotten + this.#changed.length;
  }

  names(): string[] {
    return Array.from(this.#topics.values(), ({ name }) => name);
  }

  /**
   * Returns the topics that were created or deleted since `position`, each with whether it exists now. It is undefined if `position` is too
   * old.
   */
  changesSince(position: number): ReadonlyMap<string, boolean> | undefined {
    if (position < this.#forgotten) return undefined;
    return new Map(this.#changed.slice(position - this.#forgotten).map((name) => [name, this.#image.getTopic(name) !== undefined]));
  }

  /**
   * Takes in a new metadata image. Returns true if a topic was created, deleted or got more partitions. `topicIds` has the topics that
   * changed in any way, or "*" if it is not known which did.
   */
  note(image: ImageView, topicIds: ReadonlySet<string>): boolean {
    this.#image = image;
    const isChanged = topicIds.has("*") ? this.#noteAll(image) : this.#noteSome(image, topicIds);
    if (isChanged) this.#version = Math.max(this.#version + 1, image.slot);
    return isChanged;
  }

  #noteSome(image: ImageView, topicIds: ReadonlySet<string>): boolean {
    let isChanged = false;
    for (const topicId of topicIds) {
      const topic = image.getTopicById(topicId);
      const before = this.#topics.get(topicId);
      if (topic?.partitionCount === before?.partitionCount) continue;
      isChanged = true;
      if (topic === undefined) this.#topics.delete(topicId);
      else this.#keep(topic);
      const named = topic ?? before;
      if (named !== undefined && (topic === undefined || before === undefined)) this.#changed.push(named.name);
    }
    if (this.#changed.length > 2 * MOST_CHANGES) {
      const forgotten = this.#changed.length - MOST_CHANGES;
      this.#changed = this.#changed.slice(forgotten);
      this.#forgotten += forgotten;
    }
    return isChanged;
  }

  #keep({ topicId, name, partitionCount }: TopicView): void {
    this.#topics.set(topicId, { name, partitionCount });
  }

  #noteAll(image: ImageView): boolean {
    const topicIds = new Set(this.#topics.keys());
    for (const { topicId } of image.topics()) topicIds.add(topicId);
    return this.#noteSome(image, topicIds);
  }
}
