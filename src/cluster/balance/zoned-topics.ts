/** Tracks which topics have a `weir.zone`, so that the balancer need not read all topics each time it checks the brokers' load. */
import type { BrokerMetadata } from "../../controller/broker-metadata.ts";
import { getHomeZone } from "../../metadata/balance/home-zone.ts";
import type { TopicState } from "../../metadata/entities.ts";

export class ZonedTopics {
  readonly #metadata: Pick<BrokerMetadata, "image">;
  /** The ids of the topics with a zone. If it is undefined, the next `list` reads all topics. */
  #ids: Set<string> | undefined;

  constructor(metadata: Pick<BrokerMetadata, "image" | "onChange">) {
    this.#metadata = metadata;
    metadata.onChange((topicIds) => {
      if (topicIds.has("*")) this.#ids = undefined;
      if (this.#ids === undefined) return;
      for (const topicId of topicIds) {
        if (isZoned(metadata.image.parts.topicsById.get(topicId))) this.#ids.add(topicId);
        else this.#ids.delete(topicId);
      }
    });
  }

  list(): readonly TopicState[] {
    const { image } = this.#metadata;
    this.#ids ??= new Set([...image.topics()].filter(isZoned).map(({ topicId }) => topicId));
    return [...this.#ids].flatMap((topicId) => image.parts.topicsById.get(topicId) ?? []);
  }
}

const isZoned = (topic: TopicState | undefined): boolean => topic !== undefined && getHomeZone(topic) !== undefined;
