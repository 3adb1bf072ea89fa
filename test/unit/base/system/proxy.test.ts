/** Weir must choose a proxy exactly when the runtime's `fetch` does. The server and the proxy are both on loopback. */
import { expect, test } from "bun:test";
import { tryFindProxy } from "../../../../src/base/system/proxy.ts";

const PROGRAM = `
  const ways = [];
  for (const [variables, url] of JSON.parse(process.argv[1])) {
    Object.assign(process.env, variables);
    ways.push(await (await fetch(url)).text());
    for (const name of Object.keys(variables)) process.env[name] = "";
  }
  console.log(JSON.stringify(ways));`;

test("the choice is that of the runtime", async () => {
  const listen = (way: string) => Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: () => new Response(way) });
  await using server = listen("direct");
  await using proxy = listen("proxy");
  const { origin } = proxy.url;
  const lists = [
    ...["", "*", "a, *", "127.0.0.0/8", "a 127.0.0.1/32", "127.9.9.9/8", "0.0.0.0/0", "127.0.0.2/31", "127.0.0.0/33", "127.0.0.0/", "::/0"],
    ...["127.0.0.1", "0.0.1", "LOCALHOST", ".localhost", "*.localhost", "host", "a\tlocalhost"],
    ...[`127.0.0.1:${server.port}`, `localhost:${server.port}`, `localhost:${proxy.port}`],
  ];
  const environments: Record<string, string>[] = [
    ...lists.map((NO_PROXY) => ({ HTTP_PROXY: origin, NO_PROXY })),
    { HTTPS_PROXY: origin },
    { ALL_PROXY: origin },
    { all_proxy: proxy.url.host },
    { ALL_PROXY: `socks5://${proxy.url.host}` },
    { ALL_PROXY: origin, no_proxy: "localhost", NO_PROXY: "*" },
  ];
  const cases = environments.flatMap((each) => ["127.0.0.1", "localhost"].map((host) => [each, `http://${host}:${server.port}`] as const));
  const ways: string[] = await Bun.$`${process.execPath} -e ${PROGRAM} ${JSON.stringify(cases)}`.env({}).json();
  const chosen = cases.map(([each, url]) => `${JSON.stringify(each)} ${url} ${tryFindProxy(each, new URL(url)) ? "proxy" : "direct"}`);
  expect(chosen).toEqual(cases.map(([each, url], index) => `${JSON.stringify(each)} ${url} ${ways[index]}`));
});

test.each([
  ["https://[fd00::1]", "fd00::/8", undefined],
  ["https://[fd00::1]", "fd00:0::1", undefined],
  ["https://[fd00::1]", "[fd00::1]:443", undefined],
  ["https://[fd00::1]", "fe00::/8", "proxy"],
  ["https://10.0.0.1", "a00::", "proxy"],
  ["https://bucket.s3.test", "*.s3.test:443", undefined],
  ["https://bucket.s3.test", "s3.test:80", "proxy"],
])("%s with NO_PROXY=%s has the proxy %p", (url, NO_PROXY, expected) => {
  expect(tryFindProxy({ HTTPS_PROXY: "proxy:3128", NO_PROXY }, new URL(url))).toBe(expected);
});
