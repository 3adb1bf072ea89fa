/** An open HTTP listener. `http-server.ts` opens one without TLS, and `https-server.ts` one with TLS. */
import type { TlsSettings } from "../base/transport.ts";

export interface HttpServer {
  readonly host: string;
  readonly port: number;
  /** New connections see the new certificate. */
  renewTls(tls: TlsSettings): void;
  close(): Promise<void>;
}
