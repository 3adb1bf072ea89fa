/** The interface of a SASL mechanism at the server. One exchange serves one authentication. */

/** For the log, beside the reason of a failure. */
export interface LoginAdvice {
  readonly remedy: string;
  /** What a library has said. */
  readonly detail?: string;
}

/** The failures of a login that have a remedy of their own. */
export type LoginFault =
  | "wrong-password"
  | "unknown-user"
  | "mechanism-disabled"
  | "not-authenticated"
  | "tenant-closed"
  | "tenant-connections";

/** Why a login, or a request before it, is rejected. */
export interface LoginRefusal {
  /** For the log: one of few texts. */
  readonly reason: string;
  readonly fault?: LoginFault | undefined;
}

export const WRONG_PASSWORD: LoginRefusal = { reason: "wrong password", fault: "wrong-password" };
export const UNKNOWN_USER: LoginRefusal = { reason: "unknown user", fault: "unknown-user" };

/** As the last message: after SaslHandshake 0 nothing is sent for it, where an empty message would be sent as its length. */
export const NO_MESSAGE = new Uint8Array(0);

export type SaslStep =
  | { readonly kind: "continue"; readonly message: Uint8Array }
  /** The login has failed, and the client must answer once more before it ends. */
  | { readonly kind: "refused"; readonly message: Uint8Array; readonly reason: string; readonly user?: string | undefined }
  | {
      readonly kind: "done";
      readonly message: Uint8Array;
      /** "User:alice" */
      readonly principal: string;
      /** As in `Who`. */
      readonly groups?: readonly string[] | undefined;
      /** By the wall clock. The client must log in again before it. */
      readonly expiresAtMs?: number;
      /** By a delegation token of the principal. */
      readonly isByToken?: boolean;
      /** False once the user or the token is gone: the connection ends. */
      readonly isValid: () => boolean;
    }
  | (LoginRefusal & {
      readonly kind: "failed";
      /** For the log. Only a name that exists: people type passwords where names belong. */
      readonly user?: string;
      readonly advice?: LoginAdvice;
      /** What the client receives, in Kafka's words. */
      readonly answer: string;
      readonly message?: Uint8Array;
    });

export interface SaslExchange {
  readonly mechanism: string;
  step(clientMessage: Uint8Array): Promise<SaslStep>;
  /** The connection has ended before the login, perhaps during a step. */
  close?(): void;
}

export interface LoginPlace {
  readonly listener: string;
  readonly host: string;
  readonly isTls: boolean;
}

export type MechanismFactory = (place: LoginPlace) => SaslExchange;
/** By name, such as "SCRAM-SHA-512". */
export type Mechanisms = ReadonlyMap<string, MechanismFactory>;
