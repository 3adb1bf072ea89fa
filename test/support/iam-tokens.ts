/** The tokens of MSK's IAM login, signed by the AWS SDK's signer with the keys that a test gives. */
import { S3Client } from "@aws-sdk/client-s3";

export interface IamKeys {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken: string;
}

export interface IamToken {
  readonly host: string;
  readonly query: Readonly<Record<string, string>>;
}

interface Presigner {
  presign(request: object, options: object): Promise<Pick<IamToken, "query">>;
}

/** `login`: the client's message of OAUTHBEARER. */
export function readIamToken(login: string): IamToken {
  const url = new URL(Buffer.from(/auth=Bearer ([\w-]+)/.exec(login)?.[1] ?? "", "base64url").toString());
  return { host: url.host, query: Object.fromEntries(url.searchParams) };
}

export async function signIamToken(keys: IamKeys, region: string, wallMs: number): Promise<IamToken> {
  const host = `kafka.${region}.amazonaws.com`;
  const request = {
    method: "GET",
    protocol: "https:",
    hostname: host,
    path: "/",
    headers: { host },
    query: { Action: "kafka-cluster:Connect" },
  };
  const signer = (await new S3Client({ region, credentials: keys }).config.signer()) as unknown as Presigner;
  const options = { signingDate: new Date(wallMs), expiresIn: 900, signingService: "kafka-cluster", signingRegion: region };
  return { host, query: { ...(await signer.presign(request, options)).query, "User-Agent": "weir" } };
}
