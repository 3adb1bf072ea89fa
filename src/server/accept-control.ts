/**
 * Enforces the limits on the number and the rate of client connections: in total, for each listener and for each client address. At a limit
 * the listener stops accepting, and new clients wait in the kernel's listen backlog. Only a connection above the limit of its address is
 * rejected.
 *
 * As in Kafka, a rate is an average over a window. After an idle time, a whole window's connections may be accepted at once. Later ones are
 * accepted at the rate.
 */
import { assert } from "../base/assert.ts";
import type { Clock, TimerHandle } from "../base/clock.ts";
import { hostOf } from "../base/ip-address.ts";
import { RateMeter } from "../base/rates/rate-meter.ts";
import type { AcceptLimits, ListenerAcceptLimits } from "../config/accept-limits.ts";

/** Describes a connection limit that has been reached. `connections` is the number of open connections that count against it. */
export interface FullLimit {
  readonly connections: number;
  /** The listener whose limit is reached, or undefined for the limit of the whole broker. */
  readonly listener?: string;
}

interface ListenerState {
  connections: number;
  limits: ListenerAcceptLimits;
  readonly meter: RateMeter;
  /** Whether the listener is paused. "full" lasts while a connection limit is reached. "fast" is a brief pause for the rate limit. */
  held: "no" | "full" | "fast";
}

export interface AcceptControlOptions {
  readonly clock: Clock;
  readonly limits: AcceptLimits;
  /** Called when a listener must pause, or may resume (`reason` is undefined). `isBrief` is true for a short pause by the rate limit. */
  readonly onHold: (listener: string, reason: string | undefined, isBrief: boolean) => void;
}

export class AcceptControl {
  readonly #options: AcceptControlOptions;
  readonly #listeners = new Map<string, ListenerState>();
  readonly #addresses = new Map<string, number>();
  readonly #meter: RateMeter;
  #limits: AcceptLimits;
  #connections = 0;
  #timer: TimerHandle | undefined;
  #isClosed = false;

  constructor(options: AcceptControlOptions) {
    this.#options = options;
    this.#limits = options.limits;
    this.#meter = new RateMeter(options.clock.monotonicMs());
  }

  addListener(name: string): void {
    this.#listeners.set(name, {
      connections: 0,
      limits: this.#limits.getListener(name),
      meter: new RateMeter(this.#options.clock.monotonicMs()),
      held: "no",
    });
    this.#weigh();
  }

  /** Counts a new connection. Returns false if its address is at its limit. The connection is then not counted, and must be closed. */
  opened(listenerName: string, remoteAddress: string): boolean {
    const listener = this.#listenerOf(listenerName);
    const nowMs = this.#options.clock.monotonicMs();
    this.#meter.count(nowMs);
    listener.meter.count(nowMs);
    const address = hostOf(remoteAddress);
    const ofAddress = this.#addresses.get(address) ?? 0;
    const isWelcome = !this.isAddressFull(address);
    if (isWelcome) {
      this.#addresses.set(address, ofAddress + 1);
      this.#connections++;
      listener.connections++;
    }
    this.#weigh();
    return isWelcome;
  }

  isAddressFull(address: string): boolean {
    return (this.#addresses.get(address) ?? 0) >= (this.#limits.addressOverrides.get(address) ?? this.#limits.maxPerAddress);
  }

  closed(listenerName: string, remoteAddress: string): void {
    const address = hostOf(remoteAddress);
    const left = (this.#addresses.get(address) ?? 0) - 1;
    assert(left >= 0, `a connection of ${address} closed that was not counted`);
    if (left === 0) this.#addresses.delete(address);
    else this.#addresses.set(address, left);
    this.#connections--;
    this.#listenerOf(listenerName).connections--;
    this.#weigh();
  }

  setLimits(limits: AcceptLimits): void {
    this.#limits = limits;
    for (const [name, listener] of this.#listeners) listener.limits = limits.getListener(name);
    this.#weigh();
  }

  /** The number of connections above `max.connections`, after that limit was lowered. */
  get excess(): number {
    return Math.max(0, this.#connections - this.#limits.maxConnections);
  }

  /**
   * Returns the connection limit that keeps a listener from accepting, or undefined if there is none. `lacksDescriptors` is true if the
   * process has no file descriptors left, which counts as the limit of the whole broker.
   */
  findFullLimit(listener: string, lacksDescriptors: boolean): FullLimit | undefined {
    if (lacksDescriptors || this.#connections >= this.#limits.maxConnections) return { connections: this.#connections };
    const { held, connections } = this.#listenerOf(listener);
    return held === "full" ? { connections, listener } : undefined;
  }

  /** Stops enforcing the limits. No listener is paused or resumed after this call. */
  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  #listenerOf(name: string): ListenerState {
    const listener = this.#listeners.get(name);
    assert(listener !== undefined, `no listener is named ${name}`);
    return listener;
  }

  /** Pauses and resumes listeners according to the limits. Runs again when the rate limit allows the next connection. */
  #weigh(): void {
    if (this.#isClosed) return;
    this.#timer?.cancel();
    this.#timer = undefined;
    const nowMs = this.#options.clock.monotonicMs();
    let soonestMs = Number.POSITIVE_INFINITY;
    for (const [name, listener] of this.#listeners) {
      const own = listener.limits;
      let reason = this.#findFull(name, listener, own);
      let isBrief = false;
      if (reason === undefined) {
        const waitMs = Math.max(
          this.#meter.waitMs(nowMs, this.#limits.creationRate, this.#limits.rateWindowS),
          listener.meter.waitMs(nowMs, own.creationRate, this.#limits.rateWindowS),
        );
        if (waitMs > 0) {
          soonestMs = Math.min(soonestMs, waitMs);
          reason = `connections are created faster than max.connection.creation.rate=${Math.min(this.#limits.creationRate, own.creationRate)}`;
          isBrief = true;
        }
      }
      const held = reason === undefined ? "no" : isBrief ? "fast" : "full";
      if (held === listener.held) continue;
      listener.held = held;
      this.#options.onHold(name, reason, isBrief);
    }
    if (soonestMs < Number.POSITIVE_INFINITY) this.#timer = this.#options.clock.schedule(Math.ceil(soonestMs), () => this.#weigh());
  }

  #findFull(name: string, { connections }: ListenerState, own: ListenerAcceptLimits): string | undefined {
    const { maxConnections } = this.#limits;
    if (this.#connections >= maxConnections) return `${this.#connections} connections are open, max.connections=${maxConnections}`;
    if (connections < own.maxConnections) return undefined;
    return `${connections} connections are open, listener.name.${name.toLowerCase()}.max.connections=${own.maxConnections}`;
  }
}
