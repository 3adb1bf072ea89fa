/**
 * A guest whose Docker runs, with the files that the image needs in /srv. Nothing is pulled. The base image is made of the guest's own
 * programs, and the S3 server's image of the pinned build of versitygw. The guest is too slow to compile, so the Dockerfile at its top is the one
 * that takes the finished executable.
 */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { LICENSES_FILE } from "../../../scripts/lib/licenses.ts";
import { ensureLicenses } from "../../../scripts/lib/steps.ts";
import { DOCKER_FOLDER, MAKE_BASE_TREE } from "../../chaos/deployment/image.ts";
import { isS3ServerBuilt, s3ServersHome } from "../installed-tools.ts";
import { TemporaryFolder } from "../temporary.ts";
import { mustRunTool, repositoryRoot } from "../tools.ts";
import { weirExecutable } from "../weir-process.ts";
import { Guest } from "./guest.ts";

const COMPOSE = join(repositoryRoot, "build/compose/bin/docker-compose");
export const hasDockerPrograms = existsSync(COMPOSE) && isS3ServerBuilt("versitygw");
export const dockerProgramsMissing = "needs build/compose and versitygw (see .ci/install)";

export async function createDockerGuest(): Promise<Guest> {
  const [, s3Image, s3Version] = /image: (\S+:(\S+))/.exec(readFileSync(join(DOCKER_FOLDER, "docker-compose.yaml"), "utf8")) ?? [];
  ensureLicenses();
  using folder = new TemporaryFolder("docker-files");
  const files = {
    "srv/dist/weir": weirExecutable,
    [`srv/${LICENSES_FILE}`]: join(repositoryRoot, LICENSES_FILE),
    "srv/Dockerfile": join(DOCKER_FOLDER, "Dockerfile"),
    "srv/packaging/docker": DOCKER_FOLDER,
    "usr/local/lib/docker/cli-plugins/docker-compose": COMPOSE,
    "opt/s3/versitygw": join(s3ServersHome, `versitygw-${s3Version}`),
  };
  const links = Object.entries(files).map(([name, source]) => `mkdir -p $(dirname ${name}) && ln -s '${source}' ${name}`);
  const pack = `tar --create --dereference --file files.tar ${Object.keys(files).join(" ")}`;
  await mustRunTool(["bash", "-ec", [...links, pack].join("\n")], { cwd: folder.path });

  const disks = [{ kind: "virtio", serial: "files", sizeMiB: 512, content: join(folder.path, "files.tar") }] as const;
  const guest = await Guest.create({ disks, memoryMiB: 4096, hasOwnClock: true });
  try {
    // BuildKit is the default since Docker 23. Only it reads Dockerfile.dockerignore.
    await guest.mustRun(`set -e
      udevadm wait /dev/disk/by-id/virtio-files
      tar --extract --blocking-factor 2048 --directory / --file /dev/disk/by-id/virtio-files
      mkdir -p /etc/docker && echo '{ "features": { "buildkit": true } }' > /etc/docker/daemon.json
      systemctl start docker
      cd /srv
      base=/opt/base
      ${MAKE_BASE_TREE}
      tar --create --directory $base . | docker import - debian:12-slim
      printf 'FROM debian:12-slim\\nCOPY versitygw /\\nENTRYPOINT ["/versitygw"]\\n' | docker build --tag ${s3Image} --file - /opt/s3`);
    return guest;
  } catch (error) {
    await guest[Symbol.asyncDispose]();
    throw error;
  }
}
