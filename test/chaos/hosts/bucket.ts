/**
 * A bucket of the hosts: `support/fake-s3.ts` on a machine of its own, run by `bucket-server.ts`. It is a stand-in that keeps its objects in memory and
 * checks no signatures. A real server behind a delaying proxy needs too much of the CPU that the brokers share with it.
 */
import { rmSync } from "node:fs";
import { join } from "node:path";
import type { Identity, TestAuthority } from "../../support/certificates.ts";
import type { LATENCY_MODELS } from "../../support/s3-latency.ts";
import type { Machine } from "./machine.ts";
import { startService } from "./service.ts";

const PORT = 9000;

export const BUCKET_ENVIRONMENT = { AWS_ACCESS_KEY_ID: "test", AWS_SECRET_ACCESS_KEY: "test", AWS_EC2_METADATA_DISABLED: "true" };

/** "PUT wal" -> how many. The first word is PUT, GET, LIST or DELETE. The second is the first folder below the cluster id. */
export type RequestCounts = Readonly<Record<string, number>>;

/** Fixed times, or a model of `s3-latency.ts`. */
export type BucketSpeed = { readonly getMs: number; readonly putMs: number } | keyof typeof LATENCY_MODELS;

export class Bucket {
  readonly machine: Machine;
  readonly endpoint: string;
  readonly #socketPath: string;
  readonly #speed: BucketSpeed;
  readonly #identity: Identity | undefined;
  /** Of the servers that were lost. */
  #earlierCounts: RequestCounts = {};

  private constructor(machine: Machine, folder: string, speed: BucketSpeed, authority?: TestAuthority) {
    this.#speed = speed;
    this.#identity = authority?.issue(machine.name, { addresses: [machine.address] });
    this.machine = machine;
    this.endpoint = `${authority === undefined ? "http" : "https"}://${machine.address}:${PORT}`;
    this.#socketPath = join(folder, `${machine.name}.socket`);
  }

  /** With `authority`, it serves HTTPS. */
  static async start(machine: Machine, folder: string, speed: BucketSpeed, authority?: TestAuthority): Promise<Bucket> {
    const bucket = new Bucket(machine, folder, speed, authority);
    await bucket.startEmpty();
    return bucket;
  }

  /** Its objects are gone, and requests get no answer. */
  async lose(): Promise<void> {
    this.#earlierCounts = await this.readCounts();
    await this.machine.crash();
  }

  /** Boots its machine. After `lose` it has the same address. */
  async startEmpty(): Promise<void> {
    const { machine } = this;
    rmSync(this.#socketPath, { force: true });
    await machine.boot();
    const args = [machine.address, `${PORT}`, JSON.stringify(this.#speed), this.#socketPath];
    await startService(machine, "bucket-server.ts", this.#identity === undefined ? args : [...args, JSON.stringify(this.#identity)]);
  }

  /** A value for `object.store` or for a side of `wal`. The server has one bucket, so places differ by their prefix. */
  urlOf(prefix: string): string {
    return `s3://${this.machine.name}/${prefix}?region=us-east-1&endpoint=${this.endpoint}&pathStyle=true`;
  }

  /** Since its start. */
  async readCounts(): Promise<RequestCounts> {
    return addCounts(this.#earlierCounts, this.machine.state === "off" ? {} : ((await this.#ask("counts")) as RequestCounts));
  }

  /** The bytes that those requests have sent or asked for, since its last start. */
  readBytes(): Promise<RequestCounts> {
    return this.#ask("bytes") as Promise<RequestCounts>;
  }

  /** Key, with its prefix -> bytes. */
  readSizes(): Promise<Readonly<Record<string, number>>> {
    return this.#ask("sizes") as Promise<Record<string, number>>;
  }

  /** Requests for keys that begin with `prefix` get 503 from now on. `undefined` ends that. */
  async refuse(prefix: string | undefined): Promise<void> {
    await this.#ask(prefix === undefined ? "refuse" : `refuse?prefix=${encodeURIComponent(prefix)}`);
  }

  /** This part of all requests gets 503 from now on. */
  async refuseShare(share: number): Promise<void> {
    await this.#ask(`refuse-share?share=${share}`);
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

export function addCounts(...all: readonly RequestCounts[]): RequestCounts {
  const sums: Record<string, number> = {};
  for (const [kind, count] of all.flatMap((counts) => Object.entries(counts))) sums[kind] = (sums[kind] ?? 0) + count;
  return sums;
}

/** The requests between two readings. Kinds without any are left out. */
export function subtractCounts(after: RequestCounts, before: RequestCounts): RequestCounts {
  const differences = Object.entries(after).map(([kind, count]) => [kind, count - (before[kind] ?? 0)] as const);
  return Object.fromEntries(differences.filter(([, count]) => count > 0).sort(([, one], [, other]) => other - one));
}
