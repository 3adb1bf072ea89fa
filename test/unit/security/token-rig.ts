/** A listener's keys and checks, an issuer, and nothing between them but a function. */

import type { WebRequest } from "../../../src/base/web.ts";
import type { OAuthConfig } from "../../../src/config/security/oauth-settings.ts";
import { SigningKeys } from "../../../src/security/sasl/signing-keys.ts";
import { TokenChecker } from "../../../src/security/sasl/token-checker.ts";
import { TokenMint } from "../../support/token-issuer.ts";
import { ManualClock } from "../support/manual-clock.ts";
import { onBug } from "../support/on-bug.ts";
import { RecordingLogger } from "../support/recording-telemetry.ts";

export async function makeTokenRig(settings: Partial<OAuthConfig> = {}) {
  const clock = new ManualClock();
  const logger = new RecordingLogger();
  const mint = new TokenMint("https://issuer.example.com", () => clock.wallMs());
  await mint.addKey("ES256");
  const config: OAuthConfig = {
    keysUrl: "https://issuer.example.com/keys",
    shownKeysUrl: "https://issuer.example.com/keys",
    issuer: mint.name,
    audiences: ["other", "weir"],
    userClaim: "sub",
    clockSkewSeconds: 30,
    refreshMs: 3_600_000,
    retryMs: 100,
    maxRetryMs: 10_000,
    jaas: "",
    ...settings,
  };
  const web = { isUp: true, requests: [] as WebRequest[] };
  const askWeb = async (request: WebRequest): Promise<string> => {
    web.requests.push(request);
    if (!web.isUp) throw new Error("status 503");
    return mint.keySet;
  };
  const keys = new SigningKeys({ listener: "SECURE", config, clock, logger, onBug, askWeb });
  return { clock, logger, mint, web, keys, checker: new TokenChecker({ config, keys, clock, logger, groupClaims: ["groups"] }) };
}
