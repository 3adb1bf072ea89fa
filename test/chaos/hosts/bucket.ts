/**
 * The hosts' bucket: `support/fake-s3.ts` on a machine of its own, run by `bucket-server.ts`. It is a stand-in that keeps its objects in memory and
 * checks no signatures. A real server behind a delaying proxy needs too much of the CPU that the brokers share with it.
 */
import { join } from "node:path";
import type { Machine } from "./machine.ts";
import { startService } from "./service.ts";

const PORT = 9000;

export const BUCKET_ENVIRONMENT = { AWS_ACCESS_KEY_ID: "test", AWS_SECRET_ACCESS_KEY: "test", AWS_EC2_METADATA_DISABLED: "true" };

/** "PUT wal" -> how many. The first word is PUT, GET, LIST or DELETE. The second is the first folder below the cluster id. */
export type RequestCounts = Readonly<Record<string, number>>;

export class Bucket {
  readonly machine: Machine;
  readonly endpoint: string;
  readonly #socketPath: string;

  private constructor(machine: Machine, folder: string) {
    this.machine = machine;
    this.endpoint = `http://${machine.address}:${PORT}`;
    this.#socketPath = join(folder, "bucket.socket");
  }

  static async start(machine: Machine, folder: string, latencyMs: number, putMs = latencyMs): Promise<Bucket> {
    const bucket = new Bucket(machine, folder);
    await startService(machine, "bucket-server.ts", [machine.address, `${PORT}`, `${latencyMs}`, `${putMs}`, bucket.#socketPath]);
    return bucket;
  }

  /** A value for `object.store` or for a side of `wal`. The server has one bucket, so places differ by their prefix. */
  urlOf(prefix: string): string {
    return `s3://bucket/${prefix}?region=us-east-1&endpoint=${this.endpoint}&pathStyle=true`;
  }

  /** Since its start. */
  readCounts(): Promise<RequestCounts> {
    return this.#ask("counts") as Promise<RequestCounts>;
  }

  /** Key, with its prefix -> bytes. */
  readSizes(): Promise<Readonly<Record<string, number>>> {
    return this.#ask("sizes") as Promise<Record<string, number>>;
  }

  /** Requests for keys that begin with `prefix` get 503 from now on. `undefined` ends that. */
  async refuse(prefix: string | undefined): Promise<void> {
    await this.#ask(prefix === undefined ? "refuse" : `refuse?prefix=${encodeURIComponent(prefix)}`);
  }

  /** All requests take this much longer from now on, or only those of one host for objects of a WAL. 0 ends that. */
  async delay(ms: number, walOf?: Machine): Promise<void> {
    await this.#ask(`delay?ms=${ms}${walOf === undefined ? "" : `&wal-of=${walOf.name}`}`);
  }

  /** As `Past.add`, for the cluster below `prefix`. */
  async addPast(prefix: string, topic: string, terabytes: number): Promise<void> {
    await this.#ask(`past?prefix=${prefix}&topic=${topic}&terabytes=${terabytes}`);
  }

  async #ask(path: string): Promise<unknown> {
    return await (await fetch(`http://bucket/${path}`, { unix: this.#socketPath, timeout: false })).json();
  }
}

/** The requests of all kinds that begin with one of the verbs. */
export function countRequests(counts: RequestCounts, ...verbs: readonly string[]): number {
  return Object.entries(counts).reduce((sum, [kind, count]) => sum + (verbs.some((verb) => kind.startsWith(verb)) ? count : 0), 0);
}

/** The requests between two readings. Kinds without any are left out. */
export function subtractCounts(after: RequestCounts, before: RequestCounts): RequestCounts {
  const differences = Object.entries(after).map(([kind, count]) => [kind, count - (before[kind] ?? 0)] as const);
  return Object.fromEntries(differences.filter(([, count]) => count > 0).sort(([, one], [, other]) => other - one));
}
