/**
 * Reloads the TLS certificates of listeners. The files are read every few seconds, and a change applies to new connections. If the new
 * files are invalid, or clients would reject their certificate, the old certificate stays in use. A metric shows that, and an error is
 * logged once for each version of the files.
 */

import { readFileSync } from "node:fs";
import { readFile } from "node:fs/promises";
import type { Clock } from "../base/clock.ts";
import { type PeriodicTask, PeriodicTasks } from "../base/periodic.ts";
import { renderTime } from "../base/text/render-time.ts";
import type { TlsSettings, TransportListener } from "../base/transport.ts";
import { messageOf, Trouble } from "../base/trouble.ts";
import type { TlsConfig } from "../config/security/listener-security.ts";
import { listStoreFiles } from "../config/security/store-settings.ts";
import { type ChainDates, findChainDates } from "../security/certificate-dates.ts";
import { findRenewalFlaw } from "../security/certificate-flaws.ts";
import { loadTls } from "../security/certificates.ts";
import type { Logger, Metrics } from "../telemetry/telemetry.ts";

const CHECK_INTERVAL_MS = 5_000;
type Files = ReadonlyMap<string, Uint8Array | Error>;

/** The TLS settings with which a listener opens, and a digest of the files that they were read from. */
export interface LoadedTls {
  readonly config: TlsConfig;
  readonly tls: TlsSettings;
  readonly content: string;
}

type Renewable = Pick<TransportListener, "renewTls">;

interface Watched {
  readonly listenerName: string;
  readonly config: TlsConfig;
  readonly listener: Renewable;
  /** A digest of the listener's certificate and key files at the last check, whether or not they were valid. */
  content: string;
  inUse: TlsSettings;
  /** What the files hold, while its certificate is worse than the one in use. It is judged at every check, because time can change that. */
  waiting: TlsSettings | undefined;
  dates: ChainDates;
  hasFailed: boolean;
}

export interface CertificateWatchOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metrics: Pick<Metrics, "observedSeries">;
  /** Lists the hosts at which clients reach a listener. A renewed certificate must keep naming them. */
  readonly listClientHosts?: (listenerName: string) => readonly string[];
  readonly onBug: (error: unknown) => void;
}

export class CertificateWatch {
  private readonly options: CertificateWatchOptions;
  private readonly watched: Watched[] = [];
  /**
   * The loaded certificates by TLS config, cached until the files are first polled. Startup needs the same files several times, and a
   * PKCS12 file is slow to read.
   */
  private readonly loaded = new Map<string, LoadedTls>();
  /** The task that polls the files. It is idle while no listener is watched. */
  readonly #checks: PeriodicTask;

  constructor(options: CertificateWatchOptions) {
    this.options = options;
    this.#checks = new PeriodicTasks(options).every(
      () => (this.watched.length > 0 ? CHECK_INTERVAL_MS : undefined),
      () => this.check(),
    );
    const { clock, metrics } = options;
    const series = (read: (one: Watched) => number) => () =>
      this.watched.map((one) => ({ labels: { listener: one.listenerName }, value: read(one) }));
    metrics.observedSeries(
      "weir_certificate_expiry_seconds",
      "Seconds until the certificate of a TLS listener, or one that signed it, expires. Negative when it has.",
      ["listener"],
      series(({ dates }) => (dates.expiresMs - clock.wallMs()) / 1000),
    );
    metrics.observedSeries(
      "weir_certificate_renewal_due_seconds",
      "Seconds until a certificate in the chain of a TLS listener has less than 14 days and less than a quarter of its lifetime left. Negative from then on.",
      ["listener"],
      series(({ dates }) => (dates.dueMs - clock.wallMs()) / 1000),
    );
    metrics.observedSeries(
      "weir_certificate_renewal_failed",
      "1 while the files of a TLS listener have changed and cannot be used. The old certificate stays in use.",
      ["listener"],
      series(({ hasFailed }) => Number(hasFailed)),
    );
  }

  /** Loads the TLS settings for a listener. Throws the Trouble "tls-bad-certificate". */
  load(config: TlsConfig): LoadedTls {
    const key = JSON.stringify(config);
    const known = this.loaded.get(key);
    if (known !== undefined) return known;
    const files = new Map<string, Uint8Array>();
    const readAndKeep = (path: string): Uint8Array => {
      const bytes = readFileSync(path);
      files.set(path, bytes);
      return bytes;
    };
    const tls = loadTls(config, readAndKeep, this.options.clock.wallMs());
    const loaded = { config, tls, content: digest(files) };
    this.loaded.set(key, loaded);
    return loaded;
  }

  watch(listenerName: string, { config, tls, content }: LoadedTls, listener: Renewable): void {
    const one = {
      listenerName,
      config,
      listener,
      content,
      inUse: tls,
      waiting: undefined,
      dates: findChainDates(tls.cert),
      hasFailed: false,
    };
    this.watched.push(one);
    this.warnOfExpiry(one);
    this.#checks.wake();
  }

  /**
   * Lists expired certificates as warnings for /readyz. They do not make the broker unready. All brokers usually share one certificate, so
   * they would all become unready, although some clients do not check it.
   */
  listWarnings(): readonly string[] {
    const expired = this.watched.filter(({ dates }) => dates.expiresMs <= this.options.clock.wallMs());
    return expired.map(
      ({ listenerName, dates }) => `the certificate of listener ${listenerName} has expired at ${renderTime(dates.expiresMs, "ms")}`,
    );
  }

  close(): void {
    this.watched.length = 0;
    this.#checks.reschedule();
    this.loaded.clear();
  }

  private async check(): Promise<void> {
    this.loaded.clear();
    for (const one of [...this.watched]) await this.checkOne(one);
  }

  private async checkOne(one: Watched): Promise<void> {
    const files = await readAll(listStoreFiles(one.config));
    if (!this.watched.includes(one)) return;
    const content = digest(files);
    const isChanged = content !== one.content;
    one.content = content;
    const getFile = (path: string): Uint8Array => {
      const bytes = files.get(path);
      if (bytes instanceof Uint8Array) return bytes;
      throw bytes;
    };
    const { clock, listClientHosts } = this.options;
    try {
      const tls = isChanged ? loadTls(one.config, getFile, clock.wallMs()) : one.waiting;
      if (tls === undefined) return;
      const flaw = findRenewalFlaw(one.inUse.cert, tls.cert, listClientHosts?.(one.listenerName) ?? [], clock.wallMs());
      if (flaw === undefined) this.renew(one, tls);
      else if (isChanged) {
        // The trust store applies all the same, because removing an authority from it revokes the access of clients.
        one.listener.renewTls?.({ ...tls, cert: one.inUse.cert, key: one.inUse.key });
        one.waiting = tls;
        this.reportFailure(one, `clients would reject it: ${flaw}`, "replace the files; if this certificate is meant, restart the broker");
      }
    } catch (error) {
      one.waiting = undefined;
      this.reportFailure(one, messageOf(error), error instanceof Trouble ? error.remedy : undefined);
    }
  }

  private renew(one: Watched, tls: TlsSettings): void {
    one.listener.renewTls?.(tls);
    one.inUse = tls;
    one.waiting = undefined;
    one.dates = findChainDates(tls.cert);
    one.hasFailed = false;
    this.options.logger.info("certificate.renewed", "the listener's TLS certificate was reloaded, and new connections use it", {
      listener: one.listenerName,
      expires: renderTime(one.dates.expiresMs, "ms"),
    });
    this.warnOfExpiry(one);
  }

  private reportFailure(one: Watched, error: string, remedy: string | undefined): void {
    one.hasFailed = true;
    this.options.logger.error("certificate.renewal-failed", "the listener's new TLS certificate cannot be used; the old one stays in use", {
      listener: one.listenerName,
      error,
      remedy,
      expires: renderTime(one.dates.expiresMs, "ms"),
    });
  }

  private warnOfExpiry({ listenerName: listener, dates: { dueMs, expiresMs } }: Watched): void {
    const nowMs = this.options.clock.wallMs();
    if (nowMs < dueMs) return;
    const message =
      expiresMs <= nowMs
        ? "the listener's TLS certificate has expired, and clients reject it"
        : "the listener's TLS certificate expires soon";
    this.options.logger.warn("certificate.expires", message, { listener, expires: renderTime(expiresMs, "ms") });
  }
}

/** Returns a digest that changes whenever a file's content or its read error changes. */
function digest(files: Files): string {
  return Array.from(files, ([path, bytes]) => `${path}:${Bun.hash(bytes instanceof Error ? messageOf(bytes) : bytes)}`).join("\n");
}

async function readAll(paths: readonly string[]): Promise<Files> {
  const files = new Map<string, Uint8Array | Error>();
  for (const path of paths) files.set(path, await readFile(path).catch((error: Error) => error));
  return files;
}
