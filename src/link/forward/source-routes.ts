/**
 * A cluster link can forward produced batches to its source cluster. This file routes them to the right source broker. There is one
 * connection, called a channel, for each pair of a client connection and a source broker.
 *
 * The batches of a client connection are routed in order. While a batch awaits its response, later batches of its partition use the same
 * channel, even if the partition has another leader by then.
 */
import type { Clock } from "../../base/clock.ts";
import { type PeriodicTask, PeriodicTasks } from "../../base/periodic.ts";
import { keepTrouble } from "../../base/trouble.ts";
import { formatPlace, type Place } from "../../client/client-connection.ts";
import type { Link } from "../../metadata/links/link-maps.ts";
import { type Sources, toSourceKey } from "../link-ports.ts";
import { isFailure, notWritten } from "./source-answers.ts";
import { type ChannelBatch, SourceChannel } from "./source-channel.ts";
import { SourceLeaders } from "./source-leaders.ts";

export interface SourceRoutesOptions {
  readonly sources: Sources;
  readonly clock: Clock;
  readonly onBug: (error: unknown) => void;
}

/** The maximum number of connections from one broker to the source clusters of all cluster links together. */
export const MAX_CHANNELS = 2_000;
export const IDLE_MS = 30_000;
const SWEEP_MS = 1_000;

interface Queue {
  tail: Promise<void>;
  /** The number of Produce requests from this client connection that still have to be routed to the source cluster. */
  routing: number;
  readonly channels: Map<string, SourceChannel>;
  readonly pins: Map<string, { readonly channel: SourceChannel; count: number }>;
}

interface Source {
  readonly leaders: SourceLeaders;
  /** One queue of batches to forward for each producer's connection to this broker. The key is that connection's abort signal. */
  readonly queues: Map<AbortSignal, Queue>;
  usedMs: number;
}

export class SourceRoutes {
  readonly #options: SourceRoutesOptions;
  readonly #tasks: PeriodicTasks;
  readonly #sweeping: PeriodicTask;
  /**
   * The source clusters, by the link's name and address. If `weir link update` changes the address, the old entry stays until it is idle.
   */
  readonly #sources = new Map<string, Source>();
  #channelCount = 0;

  constructor(options: SourceRoutesOptions) {
    this.#options = options;
    this.#tasks = new PeriodicTasks(options);
    this.#sweeping = this.#tasks.every(
      () => (this.#sources.size === 0 ? undefined : SWEEP_MS),
      () => this.#sweep(IDLE_MS),
    );
  }

  /**
   * Forwards produced batches to their partition leaders in the source cluster. Each batch's `settle` callback receives its result.
   * `closed` is the abort signal of the producer's connection, and identifies that connection.
   */
  send(link: Link, closed: AbortSignal, batches: readonly ChannelBatch[]): void {
    const source = this.#findSource(link);
    if (typeof source === "string") {
      for (const batch of batches) batch.settle(notWritten(source));
      return;
    }
    source.usedMs = this.#options.clock.monotonicMs();
    const queue = source.queues.getOrInsertComputed(closed, newQueue);
    queue.routing++;
    const finding = Promise.all(
      batches.map(({ topicName, sourceTopicId, partition }) =>
        source.leaders.find(topicName, sourceTopicId, partition).catch((error: unknown) => keepTrouble(error).message),
      ),
    );
    queue.tail = Promise.all([finding, queue.tail])
      .then(([places]) => {
        this.#route(source, queue, batches, places);
        queue.routing--;
      })
      .catch(this.#options.onBug);
  }

  close(): void {
    this.#tasks.close();
    for (const { leaders, queues } of this.#sources.values()) {
      leaders.close();
      for (const { channels } of queues.values()) for (const channel of channels.values()) channel.close();
    }
    this.#sources.clear();
  }

  #findSource(link: Link): Source | string {
    const { sources, clock } = this.#options;
    if (this.#tasks.isClosed) return "the broker is stopping";
    const key = toSourceKey(link);
    try {
      const open = (): Source => ({ leaders: new SourceLeaders(sources.open(link), clock), queues: new Map(), usedMs: 0 });
      const source = this.#sources.getOrInsertComputed(key, open);
      this.#sweeping.wake();
      return source;
    } catch (error) {
      return keepTrouble(error).message;
    }
  }

  #route(source: Source, queue: Queue, batches: readonly ChannelBatch[], places: readonly (Place | string)[]): void {
    const { clock, onBug } = this.#options;
    const requests = new Map<SourceChannel, Map<string, ChannelBatch>>();
    const send = (channel: SourceChannel, request: Map<string, ChannelBatch>): void =>
      void channel.send([...request.values()]).catch(onBug);
    for (const [index, batch] of batches.entries()) {
      const key = `${batch.topicName}/${batch.partition}`;
      const channel = queue.pins.get(key)?.channel ?? this.#findChannel(source, queue, places[index]!);
      if (typeof channel === "string") {
        source.leaders.forget(batch.topicName);
        batch.settle(notWritten(channel));
        continue;
      }
      channel.usedMs = clock.monotonicMs();
      const request = requests.getOrInsertComputed(channel, () => new Map());
      // A second batch of the same partition goes into a new request. If a Produce request had both, Kafka would keep only one.
      if (request.has(key)) {
        send(channel, request);
        request.clear();
      }
      request.set(key, pin(source, queue, key, channel, batch));
    }
    for (const [channel, request] of requests) send(channel, request);
  }

  #findChannel({ leaders }: Source, { channels }: Queue, place: Place | string): SourceChannel | string {
    if (typeof place === "string") return place;
    if (this.#tasks.isClosed) return "the broker is stopping";
    const known = channels.get(formatPlace(place));
    if (known?.hasEnded === false) return known;
    if (known === undefined) {
      if (this.#channelCount >= MAX_CHANNELS) this.#sweep(SWEEP_MS);
      if (this.#channelCount >= MAX_CHANNELS) return `this broker forwards on ${MAX_CHANNELS} connections already`;
      this.#channelCount++;
    }
    const channel = new SourceChannel(leaders.connect(place));
    channels.set(formatPlace(place), channel);
    return channel;
  }

  /**
   * Closes the connections to source clusters that are idle, or whose client has disconnected. A connection stays open until the source has
   * responded to all its batches. The promotion of a linked topic must know whether those batches were written.
   */
  #sweep(idleMs: number): void {
    const nowMs = this.#options.clock.monotonicMs();
    for (const [name, { leaders, queues, usedMs }] of this.#sources) {
      for (const [closed, { channels, routing }] of queues) {
        if (routing > 0) continue;
        for (const [place, channel] of channels) {
          if (!channel.isIdle || (!closed.aborted && nowMs - channel.usedMs < idleMs)) continue;
          channel.close();
          channels.delete(place);
          this.#channelCount--;
        }
        if (channels.size === 0) queues.delete(closed);
      }
      if (queues.size > 0 || nowMs - usedMs < IDLE_MS) continue;
      leaders.close();
      this.#sources.delete(name);
    }
  }
}

const newQueue = (): Queue => ({ tail: Promise.resolve(), routing: 0, channels: new Map(), pins: new Map() });

function pin({ leaders }: Source, { pins }: Queue, key: string, channel: SourceChannel, batch: ChannelBatch): ChannelBatch {
  const pinned = pins.getOrInsertComputed(key, () => ({ channel, count: 0 }));
  pinned.count++;
  return {
    ...batch,
    settle: (outcome, isInTransit) => {
      if (--pinned.count === 0) pins.delete(key);
      if (isFailure(outcome)) leaders.forget(batch.topicName);
      batch.settle(outcome, isInTransit);
    },
  };
}
