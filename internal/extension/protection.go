package extension

// ProtectionFeature says how a broker protects its records.
const ProtectionFeature = "gregor.protection"

var _ = declare(Entry{
	Kind: Feature, In: "BrokerRegistration", Name: ProtectionFeature,
	Codec:   "the highest level is a sum: 1 always, 2 with an authorizer, 4 if every listener needs a login, 8 with `gregor.accept.open.access`",
	Purpose: "a node does not start with less protection than its records have had",
})
