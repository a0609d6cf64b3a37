package extension

// TierOwnerFeature marks the brokers that record their presence in the tier.
const TierOwnerFeature = "gregor.tier.owner"

var _ = declare(Entry{
	Kind: Feature, In: "BrokerRegistration", Name: TierOwnerFeature,
	Codec:   "the highest level is 1",
	Purpose: "the broker records its presence in the tier, so its absence shows that a place is not shared",
})
