/** One end of a connection that notes what it receives. */
import type { ConnectionEvents, TransportConnection } from "../../../src/base/transport.ts";

export class RecordedEnd implements ConnectionEvents {
  connection!: TransportConnection;
  /** The text of each chunk, and "ended". */
  readonly events: string[] = [];

  say(text: string): number {
    return this.connection.write(Buffer.from(text));
  }

  data(chunk: Uint8Array): void {
    this.events.push(Buffer.from(chunk).toString());
  }

  drained(): void {}

  ended(): void {
    this.events.push("ended");
  }
}
