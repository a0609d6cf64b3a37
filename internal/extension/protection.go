package extension

// The features that say how a broker protects its records.
const (
	ProtectionFeature      = "gregor.protection"
	GuardKeysFeaturePrefix = "gregor.protection." // a listener's name follows
)

// GuardsTag asks a broker for what a backup needs to keep a restored cluster as closed as this one.
const GuardsTag = 11_303

var _ = declare(Entry{
	Kind: TaggedField, In: "DescribeUserScramCredentials", Number: GuardsTag, Permission: describeCluster,
	Codec:   "request: empty; response: JSON (`accessstate.Guards`)",
	Purpose: "lets a backup store which users and ACLs were removed, and which keys restrict or name a listener's clients",
}, Entry{
	Kind: Feature, In: "BrokerRegistration", Name: ProtectionFeature,
	Codec: "the highest level is a sum: 1 unless a restore has registered the broker, 2 with an authorizer, 4 if every listener needs a login, " +
		"8 with `gregor.accept.open.access`, 16 if any listener needs a login, 32 if also all but the one between brokers do, " +
		"64 if that one does too, or is on loopback",
	Purpose: "a node does not start with less protection than its records have had",
}, Entry{
	Kind: Feature, In: "BrokerRegistration", Name: GuardKeysFeaturePrefix + "LISTENER",
	Codec:   "the highest level has a bit for each key that restricts or names the listener's clients; absent if none does",
	Purpose: "a node does not start if such a key has been lost",
})
