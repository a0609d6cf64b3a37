// Package oauth has the tokens of OAUTHBEARER: a Validator checks them for a broker, a Source gets them for a client.
// A token is a JWT (RFC 7519), signed with a key of an identity provider's JWKS (RFC 7517, KIP-768) or, for
// development, not at all (KIP-255).
//
// # Rules
//
//   - A Validator takes signed tokens or unsigned ones, never both, whatever cannot be reached. (CVE-2026-33557)
//   - Keys come from the configured URL. What a token says about keys, but for its kid, counts for nothing.
//   - No error shows a token, a secret, or the password or query of a URL.
package oauth
