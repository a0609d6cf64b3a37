// Package sasl has both sides of the SASL mechanisms: PLAIN, SCRAM-SHA-256 and SCRAM-SHA-512 with delegation tokens,
// OAUTHBEARER and GSSAPI. It sees the tokens of a login; the requests that carry them are package api's.
//
// # Rules
//
//   - An unknown user and a wrong password take the same steps and get the same text.
//   - Nobody acts for another: an authorization id is empty or the user; GSSAPI ignores it.
//   - An Exchange has one try.
//   - Dynamic configuration changes passwords. Mechanisms, handlers, URLs and what is asked of a JWT come from
//     server.properties only.
//   - No class is loaded: the names of Kafka's own stand for what they do, others are refused.
package sasl
