package config

import "cmp"

// oldTokenKey is the one key of older releases that is still read: without it all tokens would be void.
const oldTokenKey = "delegation.token.master.key"

// TokenKey returns the secret that the HMACs of delegation tokens are made with. Without one there are no tokens.
func (b *Broker) TokenKey() string {
	return cmp.Or(b.static["delegation.token.secret.key"], b.static[oldTokenKey])
}
