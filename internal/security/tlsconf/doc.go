// Package tlsconf makes configurations of crypto/tls from Kafka's ssl.* keys, and principals from certificates.
// (Kafka classes SslFactory, DefaultSslEngineFactory, SslPrincipalMapper.)
//
//	config.Channel --> source (the bytes of a store, its passwords) --> store (keys with chains, trusted certificates)
//	               --> settings, mapping rules                      --> Context
//
// # Rules
//
//   - A Context never changes. Reload makes another, which shares no session tickets with it: a client whose
//     authority is no longer trusted cannot resume.
//   - Errors name keys and files, never a password or what is in a file.
//   - Files come from the caller. Nothing runs after a call has returned.
package tlsconf
