/** UpdateFeatures: what happens when others are quicker, or the controller is away. Answers beside Kafka's: test/long/kafka/features.test.ts. */
import { expect, test } from "bun:test";
import { Trouble } from "../../../src/base/trouble.ts";
import { FORMAT_FEATURE, NEWEST_FORMAT } from "../../../src/metadata/cluster-format.ts";
import type { FeatureOutcome, FeatureUpdate } from "../../../src/metadata/cluster-metadata.ts";
import { getShareLevel, getStreamsLevel, isMetadataLost } from "../../../src/metadata/features.ts";
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";
import { newFeatureUpdateKey, newUpdateFeaturesRequest, updateFeaturesApi } from "../../../src/protocol/messages/update-features.ts";
import { ApiHarness } from "../support/api-harness.ts";
import { FakeMetadata } from "../support/fake-metadata.ts";
import { FakeStorage } from "../support/fake-storage.ts";

/** Somebody else lowers group.version just before the first change. */
class RacedMetadata extends FakeMetadata {
  rounds = 0;

  override updateFeatures(updates: readonly FeatureUpdate[]): Promise<FeatureOutcome> {
    if (this.rounds++ === 0) this.features.set("group.version", 0);
    return super.updateFeatures(updates);
  }
}

const request = (feature: string, maxVersionLevel: number, upgradeType: number) =>
  newUpdateFeaturesRequest({ featureUpdates: [newFeatureUpdateKey({ feature, maxVersionLevel, upgradeType })] });

test("a change that meets another one is judged anew", async () => {
  const metadata = new RacedMetadata();
  metadata.features.set("transaction.version", 1);
  const api = new ApiHarness({}, new FakeStorage(), metadata);
  const updates = newUpdateFeaturesRequest({
    featureUpdates: [
      newFeatureUpdateKey({ feature: "transaction.version", maxVersionLevel: 2 }),
      newFeatureUpdateKey({ feature: "group.version", maxVersionLevel: 1 }),
    ],
  });
  expect(await api.callOverWire(updateFeaturesApi, 2, updates)).toMatchObject({ errorCode: 0, errorMessage: null });
  expect(metadata.rounds).toBe(2);
  expect(Object.fromEntries(metadata.features)).toMatchObject({ "transaction.version": 2, "group.version": 1 });
});

test("what is in force already asks nobody; without the controller nothing is changed", async () => {
  const api = new ApiHarness();
  api.metadata.failure = new Trouble({ code: "metadata-timeout", message: "no controller", retryable: true });
  expect(await api.callOverWire(updateFeaturesApi, 2, request("group.version", 1, 1))).toMatchObject({ errorCode: 0 });
  const answer = await api.callOverWire(updateFeaturesApi, 2, request("group.version", 0, 2));
  expect(answer.errorCode).toBe(ErrorCodes.REQUEST_TIMED_OUT);
  expect(api.metadata.features.get("group.version")).toBe(1);
});

test("a level that another broker does not support is refused, and that broker is named", async () => {
  const api = new ApiHarness();
  api.metadata.features.set("group.version", 0);
  api.metadata.brokers = [...api.metadata.brokers, { ...api.metadata.brokers[0]!, nodeId: 2 }];
  api.admin.features.set(2, [{ name: "group.version", min: 0, max: 0 }]);
  expect(await api.callOverWire(updateFeaturesApi, 2, request("group.version", 1, 1))).toMatchObject({
    errorCode: ErrorCodes.INVALID_UPDATE_VERSION,
    errorMessage: expect.stringContaining("feature group.version. Broker 2 only supports versions 0-0"),
  });
  api.admin.silent.add(2);
  expect(await api.callOverWire(updateFeaturesApi, 2, request("group.version", 1, 1))).toMatchObject({ errorCode: 0 });
});

test("metadata.version goes back only where no records are lost", () => {
  expect(isMetadataLost(33, 32)).toBe(true);
  expect(isMetadataLost(31, 30)).toBe(false);
  expect(isMetadataLost(29, 23)).toBe(false);
  expect(isMetadataLost(29, 22)).toBe(true);
});

test("the format of an upgraded cluster is raised alone, never back, and only when every broker reads it", async () => {
  const api = new ApiHarness();
  const call = (level: number, upgradeType: number) => api.callOverWire(updateFeaturesApi, 2, request(FORMAT_FEATURE, level, upgradeType));
  expect(await call(NEWEST_FORMAT, 1)).toMatchObject({ errorCode: 0 });
  expect(await call(NEWEST_FORMAT + 1, 1)).toMatchObject({ errorCode: ErrorCodes.INVALID_UPDATE_VERSION });
  expect(await call(1, 2)).toMatchObject({ errorCode: ErrorCodes.INVALID_UPDATE_VERSION });
  api.metadata.formatLevel = NEWEST_FORMAT - 1;
  api.metadata.readableFormat = NEWEST_FORMAT - 1;
  expect((await call(NEWEST_FORMAT, 1)).errorMessage).toContain("Upgrade all brokers");
  api.metadata.failure = new Trouble({ code: "metadata-timeout", message: "no controller", retryable: true });
  expect(await call(NEWEST_FORMAT, 1)).toMatchObject({ errorCode: ErrorCodes.REQUEST_TIMED_OUT });
});

test("a registered broker that cannot read a level blocks a dry run of the raise too, unless the cluster has that level", async () => {
  const api = new ApiHarness();
  api.admin.formatLevels.set(1, NEWEST_FORMAT - 1);
  expect(await api.callOverWire(updateFeaturesApi, 2, request(FORMAT_FEATURE, NEWEST_FORMAT, 1))).toMatchObject({ errorCode: 0 });
  api.metadata.formatLevel = NEWEST_FORMAT - 1;
  const answer = await api.callOverWire(updateFeaturesApi, 2, { ...request(FORMAT_FEATURE, NEWEST_FORMAT, 1), validateOnly: true });
  expect(answer.errorMessage).toEndWith("Not upgraded: broker 1.");
});

test("the levels of share groups and streams groups can be raised and lowered", async () => {
  const api = new ApiHarness();
  api.metadata.features.delete("share.version");
  api.metadata.features.delete("streams.version");
  const levels = () => [getShareLevel(api.metadata.image), getStreamsLevel(api.metadata.image)];
  expect(levels()).toEqual([0, 0]);
  for (const update of [request("share.version", 2, 1), request("streams.version", 1, 1)]) {
    expect(await api.callOverWire(updateFeaturesApi, 2, update)).toMatchObject({ errorCode: 0, errorMessage: null });
  }
  expect(levels()).toEqual([2, 1]);
  expect(await api.callOverWire(updateFeaturesApi, 2, request("share.version", 1, 2))).toMatchObject({ errorCode: 0, errorMessage: null });
});
