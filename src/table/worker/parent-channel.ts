/** How the worker process of Iceberg tables talks to its parent, over any pair of pipes. All calls block. */
import { assert } from "../../base/assert.ts";
import type { Message } from "../../machine/child-frames.ts";
import type { FoundSchema } from "../rows/row-builder.ts";
import {
  encodeHeading,
  encodeJson,
  type FileRange,
  type ParentKind,
  type SchemaQuestion,
  type Step,
  WORKER_KINDS,
  type WorkerKind,
} from "./messages.ts";

export interface Pipes {
  read(): Message<ParentKind>;
  write(bytes: Uint8Array): void;
}

export class ParentChannel {
  readonly #pipes: Pipes;

  constructor(pipes: Pipes) {
    this.#pipes = pipes;
  }

  say(kind: WorkerKind, body: Uint8Array): void {
    this.#pipes.write(Buffer.concat([encodeHeading(WORKER_KINDS, kind, body.length), body]));
  }

  report(step: Step): void {
    this.say("step", encodeJson(step));
  }

  readBytes(): Buffer {
    const { kind, body } = this.#pipes.read();
    assert(kind === "bytes", "the parent sends the bytes that are due");
    return body;
  }

  findSchema(question: SchemaQuestion): FoundSchema {
    this.say("schema", encodeJson(question));
    const found = this.readBytes();
    return found.length === 0 ? undefined : JSON.parse(found.toString());
  }

  readRanges(ranges: readonly FileRange[]): Buffer[] {
    this.say("ranges", encodeJson(ranges));
    return ranges.map(() => this.readBytes());
  }
}
