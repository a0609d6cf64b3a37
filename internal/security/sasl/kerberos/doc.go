// Package kerberos has both sides of the SASL mechanism GSSAPI (RFC 4752, 4121, 4120), with AES only and without a
// security layer.
//
//	client  AP-REQ: a ticket, and an authenticator with the time
//	server  AP-REP                            only if the client asks
//	client  nothing                           for mutual authentication
//	server  signed: the layers that it has
//	client  signed: the layer that it takes
//
// Of gokrb5 it takes messages and ciphers, not client and service, which have a network, a clock, goroutines and a
// replay cache of their own. The library panics on short input, and puts the bytes of a keytab into errors: neither
// leaves this package.
package kerberos
