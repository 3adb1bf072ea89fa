/** Constants for UpdateFeatures, in addition to its generated codec. */

/** The values of `upgradeType` in UpdateFeatures, which say in which direction a feature's level may change (KIP-584, KIP-778). */
export const UpgradeType = { UPGRADE: 1, SAFE_DOWNGRADE: 2, UNSAFE_DOWNGRADE: 3 } as const;
