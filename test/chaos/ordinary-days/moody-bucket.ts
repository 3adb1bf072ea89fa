/** A bucket on loopback whose requests can be late, refused, reset or left hanging. It knows a broker by its access key. */
import { connect, createServer, type Server, type Socket } from "node:net";
import { FakeS3, refusal } from "../../support/fake-s3.ts";
import { getFreePorts } from "../../support/ports.ts";
import { delayByModel, type LatencyModel } from "../../support/s3-latency.ts";
import { SeededRandom } from "../../unit/support/seeded-random.ts";

export interface Mood {
  readonly nodeIds: readonly number[];
  /** It passes after the bucket has received the request's bytes. */
  readonly delayMs?: number;
  readonly refusedShare?: number;
  readonly resetShare?: number;
  /** The connection of the next request carries nothing any more. */
  hangs?: boolean;
}

export const nameAccessKey = (nodeId: number): string => `broker-${nodeId}`;

export class MoodyBucket implements AsyncDisposable {
  mood: Mood | undefined;
  readonly #port = getFreePorts(1)[0]!;
  readonly #s3 = new FakeS3();
  readonly #random = new SeededRandom(1);
  readonly #relay: Server;
  readonly #sockets = new Set<Socket>();

  constructor(model: LatencyModel) {
    const s3 = this.#s3;
    const getUsualMs = delayByModel(s3.objects, model);
    s3.delayMs = (request) => this.#findMood(request.headers.get("authorization"))?.delayMs ?? getUsualMs(request);
    s3.intercept = ({ headers }) => {
      // The list of requests would keep every deleted object in memory.
      s3.requests.length = 0;
      return this.#random.nextFloat() < (this.#findMood(headers.get("authorization"))?.refusedShare ?? 0)
        ? refusal(503, "SlowDown")
        : undefined;
    };
    this.#relay = createServer({ noDelay: true }, (client) => this.#pass(client)).listen(this.#port, "127.0.0.1");
  }

  get url(): string {
    return `s3://bucket-${this.#port}/weir?region=us-east-1&endpoint=http://127.0.0.1:${this.#port}&pathStyle=true`;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#relay.close();
    for (const socket of this.#sockets) socket.destroy();
    await this.#s3[Symbol.asyncDispose]();
  }

  #findMood(head: string | null): Mood | undefined {
    return this.mood?.nodeIds.some((nodeId) => head?.includes(`Credential=${nameAccessKey(nodeId)}/`)) ? this.mood : undefined;
  }

  #pass(client: Socket): void {
    const server = connect({ port: Number(new URL(this.#s3.endpoint).port), host: "127.0.0.1", noDelay: true });
    let hangs = false;
    for (const socket of [client, server]) {
      this.#sockets.add(socket);
      socket.on("error", () => {});
      socket.on("close", () => this.#sockets.delete(socket));
    }
    client.on("close", () => server.destroy());
    server.on("close", () => hangs || client.end());
    server.on("data", (chunk) => client.write(chunk));
    client.on("data", (chunk: Buffer) => {
      const mood = this.mood && this.#findMood(chunk.toString("latin1", 0, 2_000));
      if (mood?.hangs === true) [hangs, mood.hangs] = [true, false];
      if (this.#random.nextFloat() < (mood?.resetShare ?? 0)) client.resetAndDestroy();
      else if (!hangs) server.write(chunk);
    });
  }
}
