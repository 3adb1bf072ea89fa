/** Leads a store of any vendor through a denial and an outage of its source of credentials. */
import { CredentialWatch } from "../../../src/objectstore/credential-watch.ts";
import type { ObjectStore } from "../../../src/objectstore/object-store.ts";
import { ManualClock } from "../../unit/support/manual-clock.ts";
import { RecordingLogger } from "../../unit/support/recording-telemetry.ts";

export interface StoryStage {
  /** After this time the credentials are due for renewal, and still valid. */
  readonly dueMs: number;
  open(parts: { readonly clock: ManualClock; readonly credentialWatch: CredentialWatch }): ObjectStore;
  /** Makes the bucket respond with 403 to the credentials that it has seen so far. */
  denyPresent(): unknown;
  /** Makes the source respond with 503. */
  breakSource(): unknown;
}

/** Returns the outcome of a create with denied credentials, and the first warning after the source has begun to fail. */
export async function runSourceStory(stage: StoryStage): Promise<{ outcome: string; warning: string | undefined }> {
  const [clock, bytes] = [new ManualClock(), Uint8Array.of(1)];
  clock.wallOffsetMs = Date.now() - clock.wallMs();
  let warning: string | undefined;
  const logger = Object.assign(new RecordingLogger(), {
    warn(_: string, message: string) {
      warning ??= message;
    },
  });
  const store = stage.open({ clock, credentialWatch: new CredentialWatch(clock, logger, { observedGauge() {}, observedSeries() {} }) });
  await store.createOnce("first", bytes);
  await stage.denyPresent();
  const { outcome } = await store.createOnce("second", bytes);
  await stage.breakSource();
  await clock.advance(stage.dueMs);
  for (let index = 0; index < 1_000 && warning === undefined; index++) await store.createOnce(`later-${index}`, bytes);
  await store.close();
  return { outcome, warning };
}
