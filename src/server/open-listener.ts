/** A Kafka listener that is open, together with the ports of relays that share its host and its TLS settings. */
import type { Clock } from "../base/clock.ts";
import type { AcceptEvents, ListenOptions, TlsSettings, Transport, TransportListener } from "../base/transport.ts";
import type { RelayedSocket } from "../zones/relayed-clients.ts";

export class OpenListener {
  readonly port: number;
  readonly #transport: Transport;
  readonly #clock: Pick<Clock, "defer">;
  readonly #events: AcceptEvents;
  readonly #main: TransportListener;
  readonly #beside = new Set<TransportListener>();
  /** The relayed clients that wait while accepting is paused. It is their listen backlog. */
  #waiting: RelayedSocket[] = [];
  #options: ListenOptions;
  #isHeld = false;

  /** Throws the Troubles of `Transport.listen`. */
  constructor(transport: Transport, clock: Pick<Clock, "defer">, options: ListenOptions, events: AcceptEvents) {
    this.#transport = transport;
    this.#clock = clock;
    this.#options = options;
    this.#events = events;
    this.#main = transport.listen(options, events);
    this.port = this.#main.port;
  }

  /** Opens a relay's port. Its clients count against the limits of their owner, so `hold` does not pause it. */
  openBeside(port: number, accept: AcceptEvents["accept"]): { close(): void } {
    const listener = this.#transport.listen({ ...this.#options, port, setting: "zone.relay.ports" }, { ...this.#events, accept });
    this.#beside.add(listener);
    return { close: () => void (this.#beside.delete(listener) && listener.close()) };
  }

  /** Accepts a relayed client, unless its relay has asked less of its TLS connection than this listener would. */
  acceptRelayed(socket: RelayedSocket): void {
    const { tls, backlog } = this.#options;
    if (this.#waiting.length >= backlog) this.#waiting = this.#waiting.filter(({ isGone }) => !isGone);
    const lacksCertificate = tls?.clientAuth === "required" && socket.peerSubject === undefined;
    const hasUnaskedCertificate = tls?.clientAuth === "none" && socket.peerSubject !== undefined;
    if (socket.isTls !== (tls !== undefined) || lacksCertificate || hasUnaskedCertificate || this.#waiting.length >= backlog)
      socket.terminate();
    else this.#waiting.push(socket);
    this.#acceptWaiting();
  }

  hold(isHeld: boolean): void {
    this.#isHeld = isHeld;
    this.#main.hold?.(isHeld);
    if (this.#waiting.length > 0) this.#clock.defer(() => this.#acceptWaiting());
  }

  renewTls(tls: TlsSettings): void {
    this.#main.renewTls?.(tls);
    this.#options = { ...this.#options, tls };
    for (const listener of this.#beside) listener.renewTls?.(tls);
  }

  close(): void {
    for (const listener of [this.#main, ...this.#beside]) listener.close();
    for (const socket of this.#waiting.splice(0)) socket.terminate();
    this.#beside.clear();
  }

  #acceptWaiting(): void {
    while (!this.#isHeld && this.#waiting.length > 0) {
      const socket = this.#waiting.shift()!;
      if (!socket.isGone) socket.start(this.#events.accept(socket));
    }
  }
}
