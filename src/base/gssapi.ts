/**
 * Kerberos as an interface (GSSAPI, RFC 2743). `native/system-gssapi.ts` is the real implementation. No call blocks the event loop.
 *
 * Calls fail with Trouble "kerberos-unavailable" (no library or no configuration), "kerberos-busy", "kerberos-timeout", or
 * "kerberos-failed", whose message is the library's own text. That text may quote a client's token.
 */

/** Where a Kerberos server finds its key: its service principal, and the keytab that has that principal's key. */
export interface ServiceKey {
  readonly principal: string;
  /** The path of the keytab file. If it is undefined, the system's default keytab is used. */
  readonly keytab: string | undefined;
}

/** The source of a client's tickets. An undefined field means the system's default. */
export type TicketSource =
  /** Kerberos tickets are requested with the keytab when they are needed, and are kept in memory. */
  | { readonly kind: "keytab"; readonly principal: string | undefined; readonly keytab: string | undefined }
  /** The tickets are read from a ticket cache that `kinit` has written. */
  | { readonly kind: "cache"; readonly principal: string | undefined; readonly cache: string | undefined };

export interface GssStep {
  /** The token to send to the other side. It may be empty. */
  readonly token: Uint8Array;
  readonly isComplete: boolean;
  /** The name of the authenticated client principal, as bytes. It is set only on the server's side, once `isComplete` is true. */
  readonly peer: Uint8Array;
}

/** The security context of one side of one authentication. Calls must not overlap. */
export interface GssContext {
  step(token: Uint8Array): Promise<GssStep>;
  /** Signs a message. */
  wrap(message: Uint8Array): Uint8Array;
  /** Verifies the signature of a token from the other side, and returns the message inside it. */
  unwrap(token: Uint8Array): Uint8Array;
  /** Frees the context. It may be called repeatedly, and also while a step is in progress. */
  close(): void;
}

export interface Gssapi {
  /** Returns "" if krb5.conf names no default realm. */
  findDefaultRealm(): Promise<string>;
  /**
   * Creates the server's context for one authentication. It reads the current keytab, and never contacts the KDC. A client's token is
   * accepted only once in the life of the process, which prevents replays.
   */
  accept(key: ServiceKey): Promise<GssContext>;
  /** The principal of a service at the host that a client has connected to. */
  nameService(service: string, host: string): Promise<string>;
  /** Creates the client's context for one authentication. Pass an empty token to its first `step`. */
  initiate(source: TicketSource, servicePrincipal: string): Promise<GssContext>;
  /**
   * Discards the Kerberos tickets that were obtained with this keytab, so that the next login requests new ones. A ticket cache that
   * `kinit` has written is not changed.
   */
  forgetTickets(source: TicketSource): Promise<void>;
}
