/**
 * The share session that a relay keeps at one remote leader for a client. It has its own member id, because the member may
 * also have a direct session with that leader, and the end of a session releases all of a member's locks.
 */
import type { ApiDefinition } from "../../protocol/api-definition.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import { Reader } from "../../protocol/reader.ts";
import { CLOSING_EPOCH, nextSessionEpoch, OPENING_EPOCH } from "../../protocol/session-epoch.ts";
import { Writer } from "../../protocol/writer.ts";
import type { StreamKey } from "../../storage/types.ts";
import type { RelayLane } from "../../zones/lanes/relay-lane.ts";
import type { PartitionPlace } from "../share/share-requests.ts";

interface SessionFields {
  readonly memberId: string | null;
  readonly shareSessionEpoch: number;
  readonly maxWaitMs?: number;
}

/**
 * How long a share request that is forwarded to a leader may take beyond the client's maximum wait. The leader needs that time to store
 * acknowledgements.
 */
const ANSWER_WITHIN_MS = 10_000;
const NO_HEAD = new Uint8Array(0);

export class ShareLeg {
  /** The partitions that the client fetches from this leader, by `streamKey`. */
  wanted: ReadonlyMap<StreamKey, PartitionPlace> = new Map();
  /** The partitions that the leader currently has in this share session. */
  known: ReadonlyMap<StreamKey, PartitionPlace> = new Map();
  readonly #memberId: string;
  #lane: RelayLane | undefined;
  #epoch = OPENING_EPOCH;

  constructor(memberId: string) {
    this.#memberId = memberId;
  }

  /** False if the leader has no session for the member, and so has released the member's record locks. */
  get isOpen(): boolean {
    return this.#epoch !== OPENING_EPOCH;
  }

  /**
   * Sets the stream (`lane`) on which this client's requests are forwarded to the leader. Call it before each request. If the stream has
   * changed, the leader has ended the old share session, so the next request opens a new one.
   */
  use(lane: RelayLane | undefined): void {
    if (lane !== this.#lane) this.#forget();
    this.#lane = lane;
  }

  endWait(): void {
    this.#lane?.endWait();
  }

  /**
   * Sends a request in this session. Returns undefined if the leader was not reached, or has rejected the whole request. The next request
   * then opens a new session.
   */
  async ask<Request extends SessionFields, Response extends { readonly errorCode: number }>(
    api: ApiDefinition<Request, Response>,
    apiVersion: number,
    request: Request,
  ): Promise<Response | undefined> {
    const shareSessionEpoch = request.shareSessionEpoch === CLOSING_EPOCH ? CLOSING_EPOCH : this.#epoch;
    this.#epoch = nextSessionEpoch(this.#epoch);
    const writer = new Writer();
    api.writeRequest(writer, { ...request, memberId: this.#memberId, shareSessionEpoch }, apiVersion);
    const leftMs = Math.max(0, request.maxWaitMs ?? 0) + ANSWER_WITHIN_MS;
    const outcome = await this.#lane?.ask({ apiKey: api.key, apiVersion, leftMs, head: NO_HEAD, body: writer.toBytes() });
    const response = outcome instanceof Uint8Array ? api.readResponse(new Reader(outcome), apiVersion) : undefined;
    if (response?.errorCode === ErrorCodes.NONE) return response;
    this.#forget();
    return undefined;
  }

  #forget(): void {
    this.#epoch = OPENING_EPOCH;
    this.known = new Map();
  }
}
