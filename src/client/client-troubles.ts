/** Turns Kafka error codes and connection failures into Troubles: a one-line message, Kafka's error name as the code, and a remedy. */

import { isUntrustedCertificate } from "../base/tls-options.ts";
import { Trouble } from "../base/trouble.ts";
import { ERROR_CAUSE, type ErrorCause } from "../protocol/causes/error-causes.ts";
import { ErrorCodes, errorInfo } from "../protocol/error-codes.ts";
import type { Tagged } from "../protocol/own-tags.ts";
import {
  askFor,
  explainRefusal,
  joinPlainly,
  type Need,
  PLAIN_ERRORS,
  rewordSentence,
  type Task,
  type WantedAccess,
} from "./plain-errors.ts";

const FEWER_CONNECTIONS = "stop clients of the tenant, or ask an operator for more connections. The console still works";
const CHECK_ISSUER = "try again later, or ask an operator to check that the brokers reach the identity provider";

type TroubleFacts = Pick<Trouble, "code" | "message" | "retryable">;

/** An error response of a broker. Its `remedy` may name commands and their options. */
export class KafkaTrouble extends Trouble {
  /** The advice to show in the web console. Unlike `remedy`, it names no CLI command or option. */
  readonly plainRemedy: string | undefined;
  /** The permissions that are known to be missing. */
  missing: readonly Need[] = [];
  /**
   * The permissions that the user should ask an administrator for. It is set only if the error is an authorization failure that a grant
   * would fix.
   */
  wanted: WantedAccess | undefined;
  /** The setting whose name or value was rejected. */
  setting: string | undefined;

  constructor(options: TroubleFacts, plainRemedy: string | undefined, remedy = plainRemedy) {
    super({ ...options, ...(remedy === undefined ? {} : { remedy }) });
    this.plainRemedy = plainRemedy;
  }
}

/**
 * Returns the Trouble for the Kafka error code `code`, which must not be NONE. `subject` says what has failed, and `said` is the broker's
 * error message, if any.
 * In Kafka, UNKNOWN_TOPIC_OR_PARTITION is retriable. Here it is retryable only with `isAwaited`, which means that the caller has just
 * requested the topic's creation.
 */
export function kafkaTrouble(code: number, subject: string | Task, said?: string | null, isAwaited = false, cause?: ErrorCause): Trouble {
  const info = errorInfo(code);
  const name = info?.name ?? `error-${code}`;
  const facts = {
    code: name.toLowerCase().replaceAll("_", "-"),
    retryable: info?.retriable === true && (isAwaited || code !== ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION),
  };
  const [standard, sentence] = [info?.message ?? `error code ${code}`, said ?? ""].map((text) => text.replace(/\.$/, ""));
  const detail = sentence === standard ? undefined : rewordSentence(sentence!);
  const area = cause?.kind === "tenant-rule" ? cause.kind : typeof subject === "string" ? undefined : subject.area;
  // For an authorization error, infer the missing ACLs from the permissions that the request needs, which `subject` lists. If the broker
  // has sent its own explanation, use that instead, because it is more exact.
  const refusal = typeof subject === "string" || detail !== undefined ? undefined : explainRefusal(name, subject);
  if (refusal !== undefined) return denialTrouble({ ...facts, message: refusal.message }, { grant: refusal.grant, area }, refusal.missing);
  const { text = standard, remedy, commandRemedy, grant } = (info && PLAIN_ERRORS[info.name]) ?? {};
  const message = joinPlainly(typeof subject === "string" ? subject : subject.failure, detail?.text ?? text!);
  if (grant !== undefined) return denialTrouble({ ...facts, message }, { grant, area });
  // A login can also fail because the user's tenant is closed or at its connection limit. The usual advice to check the password would then
  // be wrong.
  if (cause?.kind === "tenant-closed") return new KafkaTrouble({ ...facts, message }, undefined);
  if (cause?.kind === "tenant-connections") return new KafkaTrouble({ ...facts, message }, FEWER_CONNECTIONS);
  if (cause?.kind === "keys-unavailable") return new KafkaTrouble({ ...facts, message, retryable: true }, CHECK_ISSUER);
  return Object.assign(new KafkaTrouble({ ...facts, message }, remedy, commandRemedy), { setting: detail?.setting });
}

export function denialTrouble(facts: TroubleFacts, wanted: WantedAccess, missing: readonly Need[] = []): KafkaTrouble {
  return Object.assign(new KafkaTrouble(facts, askFor(wanted.grant)), { wanted, missing });
}

/** Throws unless `code` is NONE. */
export function expectNone(code: number, subject: string | Task, said?: string | null, isAwaited = false): void {
  if (code !== ErrorCodes.NONE) throw kafkaTrouble(code, subject, said, isAwaited);
}

/**
 * Throws unless a response, or one result in it, has the error code NONE. A missing result is an error too. Unlike `expectNone`, it also
 * uses the cause that a Weir broker adds in a tagged field.
 */
export function expectSuccess(
  result: (Tagged & { readonly errorCode: number; readonly errorMessage?: string | null }) | undefined,
  subject: string | Task,
): void {
  if (result === undefined) throw kafkaTrouble(ErrorCodes.UNKNOWN_SERVER_ERROR, subject);
  if (result.errorCode !== ErrorCodes.NONE)
    throw kafkaTrouble(result.errorCode, subject, result.errorMessage, false, ERROR_CAUSE.read(result));
}

/** Makes the retryable Trouble for a connection that was refused, timed out, was closed, or does not speak the Kafka protocol. */
export function connectionTrouble(place: string, detail: string, cause?: Error): Trouble {
  return new Trouble({
    code: "broker-unreachable",
    message: `${place}: ${detail}`,
    remedy: findConnectionRemedy(detail, cause),
    retryable: true,
    cause,
  });
}

function findConnectionRemedy(detail: string, cause: Error | undefined): string {
  if (isUntrustedCertificate(detail))
    return "set ssl.truststore.location in --command-config to a file with the authority that has signed the broker's certificate";
  if (cause instanceof CutOff) return "check the object store and the broker's network; `weir cluster` shows the store's error";
  if (cause instanceof LateResponse)
    return "the broker may be waiting for the object store, or be overloaded: see `weir cluster`. A change can still take effect";
  return "check --bootstrap-server, and that the broker is running and advertises an address that this machine can reach";
}

/** The cause of a "broker-unreachable" error when the broker has received a request or a TLS handshake, but has not answered in time. */
export class RequestTimeout extends Error {}

/**
 * The cause of a request timeout on a connection that has had responses before. It shows that the address and the security settings are
 * right, and that the broker is only slow.
 */
export class LateResponse extends RequestTimeout {}

/**
 * The cause of a "broker-unreachable" error if the broker serves no clients, because it can reach neither the object store nor another
 * broker.
 */
export class CutOff extends Error {}

export const CUT_OFF = "reaches neither the object store nor another broker";

/** The cause of a "broker-unreachable" error when the TLS handshake has failed. */
export class TlsFailure extends Error {}

/**
 * The cause of a "broker-unreachable" error when the broker closed the connection early. That suggests it requires TLS or authentication.
 */
export class ClosedEarly extends Error {}

/** Returns whether `error` or one of its causes is of this class. If several addresses were tried, the failure of any one counts. */
export function hasCause(error: unknown, kind: new () => Error): boolean {
  if (error instanceof AggregateError) return error.errors.some((each) => hasCause(each, kind));
  return error instanceof kind || (error instanceof Error && hasCause(error.cause, kind));
}

export const hasTimedOut = (error: unknown): boolean => hasCause(error, RequestTimeout);

/**
 * Builds the error for a single unreachable broker, when the rest of the cluster responds. `cause` is the "broker-unreachable" error of the
 * connection to that broker.
 */
export function peerTrouble(who: string, cause: Trouble): Trouble {
  return new Trouble({
    code: cause.code,
    message: `${who} does not respond: ${cause.message}`,
    remedy:
      "`weir cluster brokers` shows which brokers are running; check that this one advertises an address that this machine can reach, and that zone.relay.ports are open",
    retryable: true,
    cause,
  });
}

const OWNER_IS_AWAY = new Set(["leader-not-available", "not-leader-or-follower", "coordinator-not-available", "not-coordinator"]);

/**
 * Returns whether a failover would fix this error. That is so if the cluster responds, but a partition's leader or a coordinator is
 * unavailable.
 */
export function isEndedByTakeover({ code, cause }: Trouble): boolean {
  return OWNER_IS_AWAY.has(code) || (code === "broker-unreachable" && cause instanceof Trouble);
}

/**
 * Returns whether the error is COORDINATOR_LOAD_IN_PROGRESS. It ends by itself when the coordinator has loaded its log, which can take
 * long.
 */
export const isCoordinatorLoading = ({ code }: Trouble): boolean => code === "coordinator-load-in-progress";
