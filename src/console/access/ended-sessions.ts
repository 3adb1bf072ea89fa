/**
 * The console sessions whose users have logged out. They are in the metadata log, so every broker rejects their cookies, also after a restart.
 *
 *   resource   the user's name
 *   entry      JSON: { "floorMs": number, "sessions": [[ID, END in wall ms], ...] }
 *
 * An entry has at most MAX_SESSIONS sessions. When another is added, the one that expires first is replaced by `floorMs`, which ends all
 * sessions of that user that expire no later. So a full entry can end an older session too, but never revives one, and affects no other
 * user. Each logout deletes entries whose sessions have all expired.
 */
import type { Clock } from "../../base/clock.ts";
import type { ClusterMetadata } from "../../metadata/cluster-metadata.ts";
import { jsonMap } from "../../metadata/maps/json-map.ts";
import { OwnResourceType } from "../../metadata/own-resources.ts";
import { ApiProblem } from "../api/problems.ts";

export const MAX_SESSIONS = 32;
/** An entry outlives its sessions by this time, because another broker's clock may be behind. */
const KEPT_MS = 3_600_000;
const MAX_DELETED_AT_ONCE = 100;
const WRITE_WITHIN_MS = 10_000;

interface Entry {
  readonly floorMs: number;
  /** In order of their ends. */
  readonly sessions: readonly (readonly [id: string, endsAtMs: number])[];
}

export const ENDED_SESSIONS = jsonMap<Entry>(OwnResourceType.ENDED_SESSION);
const NONE: Entry = { floorMs: 0, sessions: [] };

export interface SessionName {
  readonly user: string;
  readonly id: string;
  readonly endsAtMs: number;
}

export class EndedSessions {
  readonly #metadata: Pick<ClusterMetadata, "image" | "alterConfigs">;
  readonly #clock: Clock;

  constructor(metadata: Pick<ClusterMetadata, "image" | "alterConfigs">, clock: Clock) {
    this.#metadata = metadata;
    this.#clock = clock;
  }

  has({ user, id, endsAtMs }: SessionName): boolean {
    const { floorMs, sessions } = this.#get(user);
    return endsAtMs <= floorMs || sessions.some(([ended]) => ended === id);
  }

  /** Returns the end of a session that begins now. It is above the user's floor, even if `console.session.ms` has been lowered. */
  chooseEndMs(user: string, wantedMs: number): number {
    return Math.max(wantedMs, this.#get(user).floorMs + 1);
  }

  /** Resolves when the logout is stored. Rejects with a Trouble or an ApiProblem if it may not be. */
  async end(session: SessionName): Promise<void> {
    const { user, id, endsAtMs } = session;
    // A write fails if another logout of this user came first.
    for (const untilMs = this.#clock.monotonicMs() + WRITE_WITHIN_MS; !this.has(session);) {
      if (this.#clock.monotonicMs() >= untilMs)
        throw new ApiProblem(503, "broker-busy", "too many sessions of this user are ending at once");
      const before = this.#get(user);
      const sessions = [...before.sessions, [id, endsAtMs] as const].sort(([, a], [, b]) => a - b);
      const floorMs = sessions.length > MAX_SESSIONS ? sessions.shift()![1] : before.floorMs;
      const deletions = this.#listExpired().map((name) => [name, undefined] as const);
      const changes = ENDED_SESSIONS.planChanges(this.#metadata.image, [...deletions, [user, { floorMs, sessions }]]);
      await this.#metadata.alterConfigs(changes, WRITE_WITHIN_MS);
    }
  }

  #get(user: string): Entry {
    return ENDED_SESSIONS.get(this.#metadata.image, user) ?? NONE;
  }

  #listExpired(): string[] {
    const beforeMs = this.#clock.wallMs() - KEPT_MS;
    const isExpired = (user: string): boolean => this.#get(user).sessions.every(([, endsAtMs]) => endsAtMs < beforeMs);
    return ENDED_SESSIONS.resources(this.#metadata.image).filter(isExpired).take(MAX_DELETED_AT_ONCE).toArray();
  }
}
