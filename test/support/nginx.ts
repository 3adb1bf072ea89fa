/** A real nginx on 127.0.0.1, with all its files in a temporary folder. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { askUntil } from "./local-brokers.ts";
import { TemporaryFolder } from "./temporary.ts";
import { repositoryRoot } from "./tools.ts";

const nginxPath = Bun.which("nginx") ?? Bun.which("nginx", { PATH: join(repositoryRoot, "build/nginx/usr/sbin") });

export const hasNginx = nginxPath !== null;
export const nginxMissing = "nginx is neither on the PATH nor unpacked in build/nginx";

/** `blocks`: the content of the block "http". One of its servers listens on `port`. */
export async function startNginx(port: number, blocks: string): Promise<AsyncDisposable> {
  if (nginxPath === null) throw new Error(nginxMissing);
  const folder = new TemporaryFolder("nginx");
  const file = join(folder.path, "nginx.conf");
  const paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((name) => `${name}_temp_path ${name};`).join(" ");
  writeFileSync(file, `daemon off; master_process off; pid pid; error_log log; events {} http { access_log off; ${paths} ${blocks} }`);
  const child = Bun.spawn([nginxPath, "-p", folder.path, "-c", file], { stdout: "ignore", stderr: "inherit" });
  const stop = async (): Promise<void> => {
    child.kill("SIGKILL");
    await child.exited;
    folder[Symbol.dispose]();
  };
  const isUp = () => fetch(`http://127.0.0.1:${port}/`).then(Boolean, () => false);
  try {
    await askUntil(isUp, Boolean, 10_000);
  } catch (error) {
    await stop();
    throw error;
  }
  return { [Symbol.asyncDispose]: stop };
}
