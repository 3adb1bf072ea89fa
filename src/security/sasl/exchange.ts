/** The interface of a SASL mechanism at the server. One exchange serves one authentication. */

/** For the log, beside the reason of a failure. */
export interface LoginAdvice {
  readonly remedy: string;
  /** The error text of a library, such as Kerberos. */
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
  /** The reason for the log. It is one of a few fixed texts. */
  readonly reason: string;
  readonly fault?: LoginFault | undefined;
}

export const WRONG_PASSWORD: LoginRefusal = { reason: "wrong password", fault: "wrong-password" };
export const UNKNOWN_USER: LoginRefusal = { reason: "unknown user", fault: "unknown-user" };

/**
 * The final server message of a mechanism that has none. After SaslHandshake v0 nothing is sent for it, whereas an ordinary empty message
 * is sent as a length of 0. It is recognized by identity.
 */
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
      /** The user's groups from its OAuth token, as principals such as "Group:kafka-admins". */
      readonly groups?: readonly string[] | undefined;
      /** The session's expiry by the wall clock. The client must re-authenticate before it. */
      readonly expiresAtMs?: number;
      /** Whether the client has authenticated with a delegation token of the principal. */
      readonly isByToken?: boolean;
      /** Returns false once the user or the token no longer exists. The connection is then closed. */
      readonly isValid: () => boolean;
    }
  | (LoginRefusal & {
      readonly kind: "failed";
      /** The user for the log. It is set only if the user exists, because people type passwords where names belong. */
      readonly user?: string;
      readonly advice?: LoginAdvice;
      /** What the client receives, in Kafka's words. */
      readonly answer: string;
      readonly message?: Uint8Array;
    });

export interface SaslExchange {
  readonly mechanism: string;
  step(clientMessage: Uint8Array): Promise<SaslStep>;
  /** Releases the exchange's resources if the connection ends before the authentication does. It may be called during a step. */
  close?(): void;
}

export interface LoginPlace {
  readonly listener: string;
  readonly host: string;
  readonly isTls: boolean;
}

export type MechanismFactory = (place: LoginPlace) => SaslExchange;
/** The SASL mechanisms by name, such as "SCRAM-SHA-512". */
export type Mechanisms = ReadonlyMap<string, MechanismFactory>;
