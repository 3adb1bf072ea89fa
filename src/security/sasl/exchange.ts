/** The interface of a SASL mechanism at the server. One exchange serves one authentication. */

/** Advice for the operator, which is logged together with the reason for a failed authentication. */
export interface LoginAdvice {
  readonly remedy: string;
  /** The error text of a library, such as Kerberos. */
  readonly detail?: string;
}

/** The causes of a failed authentication for which a specific remedy can be shown to the operator. */
export type LoginFault =
  | "wrong-password"
  | "unknown-user"
  | "mechanism-disabled"
  | "not-authenticated"
  | "tenant-closed"
  | "tenant-connections"
  | "keys-unavailable";

/** The reason for rejecting a SASL login, or a request that a client sent before it logged in. */
export interface LoginRefusal {
  /** The reason that is logged. It is one of a few fixed texts. */
  readonly reason: string;
  readonly fault?: LoginFault | undefined;
}

export const WRONG_PASSWORD: LoginRefusal = { reason: "wrong password", fault: "wrong-password" };
export const UNKNOWN_USER: LoginRefusal = { reason: "unknown user", fault: "unknown-user" };

/**
 * The final server message of a SASL mechanism that has no such message. After SaslHandshake v0, nothing at all is sent for it, whereas an
 * ordinary empty message is sent as a length of 0. So callers must compare with this object by identity, and not test for an empty array.
 */
export const NO_MESSAGE = new Uint8Array(0);

export type SaslStep =
  | { readonly kind: "continue"; readonly message: Uint8Array }
  /**
   * The authentication has failed, but the mechanism requires one more round trip. The server sends `message`, and the client's next
   * message ends the exchange, as in OAUTHBEARER.
   */
  | { readonly kind: "refused"; readonly message: Uint8Array; readonly reason: string; readonly user?: string | undefined }
  /** The broker cannot tell now whether the credentials are valid. The client must get a failure that it retries. */
  | { readonly kind: "undecided"; readonly reason: string; readonly message?: never }
  | {
      readonly kind: "done";
      readonly message: Uint8Array;
      /** The authenticated principal, such as "User:alice". */
      readonly principal: string;
      /** The user's groups from its OAuth token, as principals such as "Group:kafka-admins". */
      readonly groups?: readonly string[] | undefined;
      /** The session's expiry by the wall clock. The client must re-authenticate before it. */
      readonly expiresAtMs?: number;
      /** Whether the client has authenticated with a delegation token of the principal. */
      readonly isByToken?: boolean;
      /** Returns false once the user or the token no longer exists. The connection is then closed. */
      readonly isValid: () => boolean;
      /** Returns true once the stored credential that this login was checked against has been replaced or deleted. */
      readonly hasOldPassword?: (() => boolean) | undefined;
    }
  | (LoginRefusal & {
      readonly kind: "failed";
      /**
       * The user name to log. It is set only if that user exists, because an unknown name may be a password that was typed into the wrong
       * field.
       */
      readonly user?: string;
      readonly advice?: LoginAdvice;
      /** The error message that the client receives, in the same wording as Kafka's. */
      readonly answer: string;
      readonly message?: Uint8Array;
    });

export interface SaslExchange {
  readonly mechanism: string;
  step(clientMessage: Uint8Array): Promise<SaslStep>;
  /** Releases the exchange's resources if the connection ends before the authentication does. It may be called during a step. */
  close?(): void;
}

/** The signing keys of the token issuer that one listener trusts. They are loaded in the background. */
export interface IssuerKeys {
  readonly listener: string;
  /** True while there are no keys, so that no token can be checked. */
  readonly isMissing: boolean;
  /** True if the last attempt to read the keys has failed. */
  readonly hasFailed: boolean;
  /** Reads the keys now, or waits for the attempt in progress. Resolves even if it fails. */
  load(): Promise<void>;
}

export interface LoginPlace {
  readonly listener: string;
  readonly host: string;
  readonly isTls: boolean;
}

export type MechanismFactory = (place: LoginPlace) => SaslExchange;
/** The SASL mechanisms by name, such as "SCRAM-SHA-512". */
export type Mechanisms = ReadonlyMap<string, MechanismFactory>;
