/**
 * Explains the errors of MIT's Kerberos library in plain words, with remedies. Its texts say more than its codes: several of these causes
 * share one code.
 */
import type { Trouble } from "../../base/trouble.ts";

export interface KerberosCause {
  /** Why Kerberos has failed. It is one of a few fixed texts. */
  readonly reason: string;
  readonly remedy: string;
}

/** A table that maps the Kerberos library's error texts to a reason and a remedy. The first row whose pattern matches applies. */
type Causes = readonly (readonly [pattern: RegExp, reason: string, remedy: string])[];

export const NO_KEY_VERSION = "the keytab lacks the key version of the ticket";
export const WRONG_KEY = "the key in the keytab does not decrypt the ticket";

const CLOCKS = "synchronize the clocks of clients, brokers and the KDC";
const UNREADABLE_KEYTAB =
  /^(Key table file|Keytab \S+ is nonexistent|Permission denied|No such file|Is a directory|Unsupported key table|Bad format in keytab)/;

export const NO_KEYTAB_REASON = "the keytab cannot be read";
const NO_KEY = "the keytab has no key of the broker's principal";
/** The reasons that name what is wrong with the keytab itself. */
export const KEYTAB_REASONS: ReadonlySet<string> = new Set([NO_KEYTAB_REASON, NO_KEY, NO_KEY_VERSION]);

const OF_SERVER: Causes = [
  [
    /^[\w -]+ \(filename: /,
    "the replay cache cannot be written",
    "check that the broker's user may create and write the file of KRB5RCACHENAME",
  ],
  [UNREADABLE_KEYTAB, NO_KEYTAB_REASON, "check that keyTab names a keytab, and that the broker's user may read it"],
  [/^No key table entry/, NO_KEY, "compare principal with the output of klist -k KEYTAB"],
  [
    /^(Cannot find key for .*\(request ticket server|Server principal .* does not match|Cannot decrypt ticket for (\S+) using keytab key for (?!\2( |$)))/s,
    "the ticket is for another service principal",
    "clients must use the service name and the host name of the broker's principal: check sasl.kerberos.service.name and advertised.listeners",
  ],
  [
    /^(Cannot find key for|Key version)/,
    NO_KEY_VERSION,
    "export the current key into the keytab, and keep older keys there until their tickets have expired. No restart is needed",
  ],
  [
    /^(Cannot decrypt ticket|Decrypt integrity check failed)/,
    WRONG_KEY,
    "the keytab is wrong, or the ticket is for another principal: export the keytab again from the clients' KDC. No restart is needed",
  ],
  [/^(Clock skew too great|Ticket not yet valid)/, "the clock skew between the client and the broker is too great", CLOCKS],
  [/^Ticket expired/, "the ticket has expired", `the client needs a new ticket. If it has one, ${CLOCKS}`],
  [
    /^Request is a replay/,
    "the token is a replay of an earlier authentication",
    "find out who repeats the traffic of this client, and use SASL_SSL",
  ],
  [
    /^Encryption type/,
    "the ticket's encryption type is not permitted",
    "give the principal AES keys, or see permitted_enctypes in krb5.conf",
  ],
];

const NO_KDC = ["the KDC cannot be reached", "check the realm's kdc in krb5.conf, the network and DNS"] as const;

const OF_CLIENT: Causes = [
  [/^(Cannot contact any KDC|Cannot find KDC|Cannot resolve network address|no response within)/, ...NO_KDC],
  [
    /^Server .*not found in Kerberos database/,
    "the KDC does not know the service principal",
    "check sasl.kerberos.service.name, and reach each broker by the host name of its principal",
  ],
  [/^Client .*not found in Kerberos database/, "the KDC does not know the client's principal", "check the principal and its realm"],
  [
    /^Client's (credentials have been revoked|entry .* expired)|^Password has expired/,
    "the account is locked or has expired",
    "contact the administrator of the KDC",
  ],
  [
    /^(Preauthentication failed|Password incorrect|Decrypt integrity check failed)/,
    "the KDC has another key than the keytab",
    "export the keytab again",
  ],
  [/^Clock skew too great|^Ticket not yet valid/, "the clock skew is too great", CLOCKS],
  [/^Ticket expired|credential has expired/, "the ticket has expired", "run kinit, or use a keytab"],
  [/default realm/, "the principal has no realm", "write it as NAME@REALM, or set default_realm in krb5.conf"],
];

const NO_CREDENTIALS =
  /^(No Kerberos credentials|No credentials|Can't find client principal|Principal in credential cache|Matching credential|Keytab contains no)/;

/** Explains an error in a listener's keytab, or in a client's token. */
export function explainRefusal({ code, message, remedy }: Trouble): KerberosCause {
  if (code !== "kerberos-failed") {
    return {
      reason: `Kerberos is not available: ${message}`,
      remedy: remedy ?? "check the file system of the keytab, and the rate of new connections",
    };
  }
  return (
    find(OF_SERVER, message) ?? {
      reason: "the Kerberos token is not valid",
      remedy: "check that the client uses Kerberos 5, without SPNEGO",
    }
  );
}

/**
 * Explains why this process has failed to authenticate with Kerberos as a client. `source` says whether it used a keytab or the ticket
 * cache.
 */
export function explainClientFailure({ message }: Trouble, source: "keytab" | "cache"): KerberosCause {
  const known = find(OF_CLIENT, message);
  if (known !== undefined) return known;
  if (!NO_CREDENTIALS.test(message) && !UNREADABLE_KEYTAB.test(message)) {
    return { reason: "Kerberos has failed", remedy: "set KRB5_TRACE=/dev/stderr to see each step" };
  }
  return source === "cache"
    ? { reason: "there is no ticket", remedy: "run kinit, or use a keytab" }
    : {
        reason: "the keytab cannot be read, or has no key of the principal",
        remedy: "compare the principal with the output of klist -k KEYTAB",
      };
}

function find(causes: Causes, text: string): KerberosCause | undefined {
  const row = causes.find(([pattern]) => pattern.test(text));
  return row && { reason: row[1], remedy: row[2] };
}
