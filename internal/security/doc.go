// Package security is the folder of TLS, authentication and authorization. Principals and secrets are in support/security.
//
//	tlsconf, certs  TLS from Kafka's ssl.* keys; the certificates of gregor certs
//	sasl, scram     the SASL mechanisms; SCRAM credentials
//	username        checks the user names that rules make of certificates and Kerberos principals
//	acl             the authorizer; decides whether a copy of a topic has more readers than its original
//	sessions        ends a session with the credential that has opened it
//	clientauth      applies the security settings of a client properties file
//	visibility      finds out which parts of a cluster ACLs hide from a client
package security
