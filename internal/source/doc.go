// Package source is a broker's client for the source cluster of a mirror: Kafka 2.1 or later, gregor, or a compatible service.
// It needs only a client's rights, sends no request that writes, and never triggers the creation of a topic.
//
// A Cluster has a few connections to each broker for administrative requests. Each Leader has its own connection, so a slow
// administrative request never delays a fetch.
//
// # Trust
//
// The client properties come from a user with Alter on the cluster, who may also operate the source. They therefore give no
// access to the broker's own files or identity:
//
//   - Every file is read through one function, which rejects paths outside Options.SecretDirs.
//   - The broker's JAAS file, Java options and Kerberos credentials are not available.
//   - The broker's AWS variables are used only over TLS, and only for host names of Amazon MSK.
//   - A key whose value can appear in an error, or is sent as plain text, cannot be a reference.
//
// The properties are stored in the metadata log, so each secret must be a reference to a file. References are resolved for each
// new connection, which lets an operator rotate a secret without changing the mirror.
package source
