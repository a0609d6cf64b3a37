// Package visibility finds out what ACLs hide from a client. Brokers omit topics and groups from their listings without an error,
// so a result that claims to cover a cluster must also account for what this package reports.
//
// A gregor broker reports it through extension.HiddenTag, without names. For Apache Kafka and earlier releases, the client tests
// its permission on each pattern in the ACLs. Whatever that cannot rule out counts as hidden.
package visibility
