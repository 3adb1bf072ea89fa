/** The client's side of GSSAPI (RFC 4752), and its settings. `security/sasl/gssapi-exchange.ts` shows the messages. */
import type { Gssapi, TicketSource } from "../../base/gssapi.ts";
import { escapeControls, ignoreTrouble, keepTrouble, nonRetryable, type Trouble, usage } from "../../base/trouble.ts";
import type { JaasEntry } from "../../config/security/jaas-syntax.ts";
import {
  chooseServiceName,
  isKerberosEntry,
  isOptionOn,
  KERBEROS_MODULE,
  readKeytabPath,
  SERVICE_NAME,
} from "../../config/security/kerberos-settings.ts";
import { NO_SECURITY_LAYER } from "../../security/sasl/gssapi-exchange.ts";
import { explainClientFailure } from "../../security/sasl/kerberos-causes.ts";
import type { ClientLogin } from "../client-mechanisms.ts";

type Take = (key: string) => string | undefined;
type Send = (message: Uint8Array) => Promise<Uint8Array>;

/** The default Kerberos service name, as in librdkafka. Java has no default. */
const DEFAULT_SERVICE = "kafka";
/**
 * Settings that say when and how to get new Kerberos tickets. They are accepted and ignored, because the GSSAPI library gets tickets from
 * the keytab when a login needs them.
 */
const NEEDLESS = ["kinit.cmd", "min.time.before.relogin", "ticket.renew.jitter", "ticket.renew.window.factor"];

/**
 * Builds the Kerberos (GSSAPI) login from a client's settings. `entry` is the parsed `sasl.jaas.config`. If there is none, librdkafka's
 * `sasl.kerberos.*` settings apply. Throws the Trouble "usage" or "config-bad-jaas".
 */
export function readKerberosLogin(take: Take, entry: JaasEntry | undefined, gssapi: Gssapi): ClientLogin {
  const service = chooseServiceName(entry, take(SERVICE_NAME)) ?? DEFAULT_SERVICE;
  const sources = entry === undefined ? [readLibrdkafkaSource(take)] : readJavaSources(entry);
  if (sources.some(({ kind }) => kind === "keytab")) for (const name of NEEDLESS) take(`sasl.kerberos.${name}`);
  return {
    mechanism: "GSSAPI",
    exchange: async (send, _random, host) => {
      const target = await gssapi.nameService(service, host).catch((error: unknown) => {
        throw explain(keepTrouble(error), "cache", `${service}/${host}`);
      });
      for (const source of sources) {
        const failure = await tryLogIn(gssapi, source, target, send);
        if (failure === undefined) return;
        if (source === sources.at(-1)) throw failure;
      }
    },
  };
}

function readLibrdkafkaSource(take: Take): TicketSource {
  const keytab = readKeytabPath(take("sasl.kerberos.keytab"));
  // Without a keytab, the ticket cache is used whatever its principal is, because librdkafka passes the configured principal only to kinit.
  if (keytab === undefined) return { kind: "cache", principal: undefined, cache: undefined };
  return { kind: "keytab", principal: take("sasl.kerberos.principal") || undefined, keytab };
}

/** Lists the ticket sources of a JAAS entry, in the order in which Java tries them. */
function readJavaSources(entry: JaasEntry): readonly TicketSource[] {
  const { options } = entry;
  const principal = options.get("principal") || undefined;
  const sources: TicketSource[] = [];
  if (isOptionOn(entry, "useTicketCache")) sources.push({ kind: "cache", principal, cache: options.get("ticketCache") || undefined });
  if (isOptionOn(entry, "useKeyTab")) sources.push({ kind: "keytab", principal, keytab: readKeytabPath(options.get("keyTab")) });
  if (isKerberosEntry(entry) && sources.length > 0) return sources;
  throw usage(
    "the JAAS entry has neither a keytab nor a ticket cache for GSSAPI",
    `write sasl.jaas.config=${KERBEROS_MODULE} required useKeyTab=true keyTab="PATH" principal="NAME@REALM"; or useTicketCache=true after kinit`,
  );
}

/**
 * Tries to log in with one ticket source. If it has no ticket and nothing was sent, the Trouble is returned, so that the next source can be
 * tried. Later failures reject.
 */
async function tryLogIn(gssapi: Gssapi, source: TicketSource, target: string, send: Send, mayRetry = true): Promise<Trouble | undefined> {
  let hasSent = false;
  try {
    const context = await gssapi.initiate(source, target);
    try {
      const first = await context.step(new Uint8Array(0));
      hasSent = true;
      const { token, isComplete } = await context.step(await send(first.token));
      if (!isComplete) throw refuse("the broker has not proved that it has the service's key");
      const offer = context.unwrap(await send(token));
      if (offer.length !== 4 || ((offer[0] ?? 0) & NO_SECURITY_LAYER) === 0) throw refuse("the broker demands a security layer of SASL");
      await send(context.wrap(Uint8Array.of(NO_SECURITY_LAYER, 0, 0, 0)));
      return undefined;
    } finally {
      context.close();
    }
  } catch (error) {
    const trouble = keepTrouble(error);
    const isRefused = trouble.code === "sasl-authentication-failed";
    // If the GSSAPI library fails to renew a ticket from the keytab, it keeps the old one for a while, and reports only that it has
    // expired. The login is then tried once more without the cached ticket.
    const isStale = !hasSent && source.kind === "keytab" && trouble.message.includes("expired");
    // Drop the cached Kerberos tickets. The broker may have rejected a ticket because it no longer has the key that the ticket was issued
    // for.
    if (isRefused || isStale) await gssapi.forgetTickets(source).catch(ignoreTrouble);
    if (isStale && mayRetry) return await tryLogIn(gssapi, source, target, send, false);
    if (isRefused) throw fail(`${trouble.message} (service ${target})`, "the broker's log names the cause");
    const explained = explain(trouble, source.kind, target);
    if (hasSent) throw explained;
    return explained;
  }
}

function refuse(message: string): Trouble {
  return nonRetryable("kerberos-failed", message);
}

function explain(trouble: Trouble, source: TicketSource["kind"], target: string): Trouble {
  if (trouble.code !== "kerberos-failed" && trouble.code !== "kerberos-timeout") return trouble;
  const { reason, remedy } = explainClientFailure(trouble, source);
  return fail(`authentication with Kerberos at ${target}: ${reason} (${trouble.message})`, remedy);
}

function fail(message: string, remedy: string): Trouble {
  return nonRetryable("kerberos-login-failed", escapeControls(message), remedy);
}
