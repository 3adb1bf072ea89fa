/**
 * Makes producers fetch the partitions of an undeleted topic. A deleted topic with 6 partitions is created again automatically with 1, and
 * an undeletion replaces that topic. Its producers get no error, so for minutes they would send every key to partition 0. Clients refresh
 * their metadata when a connection closes, so the connections that have written to the replaced topic are closed gracefully.
 */
import type { ImageView, TopicView } from "../../metadata/cluster-metadata.ts";
import { RECREATED, REPLACED } from "../../metadata/maps/topic-history.ts";
import { type ConnectionView, hasClosed } from "../handler.ts";
import type { ApiServices } from "../services.ts";

export class RecreatedWriters {
  /** The ids of the recreated topics that each open connection has written to. */
  readonly #written = new Map<ConnectionView, Set<string>>();

  constructor({ metadata }: Pick<ApiServices, "metadata">) {
    REPLACED.onChange(metadata, () => this.#endReplaced(metadata.image));
  }

  note(image: ImageView, { topicId }: TopicView, connection: ConnectionView): void {
    if (RECREATED.get(image, topicId) === undefined || hasClosed(connection)) return;
    (this.#written.get(connection) ?? this.#add(connection)).add(topicId);
  }

  #add(connection: ConnectionView): Set<string> {
    connection.closed.addEventListener("abort", () => this.#written.delete(connection), { once: true });
    return this.#written.getOrInsert(connection, new Set());
  }

  #endReplaced(image: ImageView): void {
    for (const [connection, topicIds] of this.#written) {
      for (const topicId of topicIds) {
        if (image.getTopicById(topicId) !== undefined) continue;
        topicIds.delete(topicId);
        if (REPLACED.get(image, topicId)) connection.endAfter(0);
      }
    }
  }
}
