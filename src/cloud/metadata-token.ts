/** The session token that the metadata services of AWS and Alibaba Cloud want with each request. */
import { type AskMetadata, badAnswer, getText, type MetadataAnswer } from "./metadata-service.ts";

export type GetMetadata = (path: string) => Promise<MetadataAnswer>;

export interface TokenRules {
  /** The header that carries the token. The request for a token uses the same name with the suffix "-ttl-seconds". */
  readonly header: string;
  /** The HTTP statuses with which the service rejects a token. */
  readonly refusals: readonly number[];
  /** Turns the failure of a request for a token into the error to throw. */
  readonly explain?: (error: unknown) => unknown;
}

const TOKEN_PATH = "/latest/api/token";
const TOKEN_SECONDS = 21_600;

/** Returns a function that GETs a path with a session token. All paths share one token, which is renewed after a rejection. */
export function withToken(ask: AskMetadata, rules: TokenRules): GetMetadata {
  let shared: Promise<string> | undefined;
  const getOnce = async (path: string): Promise<MetadataAnswer> => {
    shared ??= readToken(ask, rules);
    const used = shared;
    const forget = (): void => {
      if (shared === used) shared = undefined;
    };
    used.catch(forget);
    const answer = await ask({ path, headers: { [rules.header]: await used } });
    if (rules.refusals.includes(answer.status)) forget();
    return answer;
  };
  return async (path) => {
    const answer = await getOnce(path);
    return rules.refusals.includes(answer.status) ? getOnce(path) : answer;
  };
}

async function readToken(ask: AskMetadata, { header, explain = (error) => error }: TokenRules): Promise<string> {
  try {
    const headers = { [`${header}-ttl-seconds`]: String(TOKEN_SECONDS) };
    const token = getText(await ask({ method: "PUT", path: TOKEN_PATH, headers }));
    if (!/^[!-~]{1,1024}$/.test(token)) throw badAnswer(TOKEN_PATH, "something that is not a token");
    return token;
  } catch (error) {
    throw explain(error);
  }
}
