// Package memnet is an in-memory network for brokers and clients in one process. It has hosts with names and addresses,
// listeners, and connections that behave like TCP.
//
// All blocking uses channels or sync.Cond, so virtual time advances in a testing/synctest bubble. Data is never lost
// or reordered. Tests inject faults explicitly: they end or freeze a host's process (Host.Kill, Host.Exit,
// Host.Freeze), or make the one-way link between two hosts hold back or delay data, or refuse connections
// (Network.Link). They can also block one port in one direction (Network.BlockPort).
//
//	          Write                Read
//	client ----------> stream ----------> server      a Conn is one end of two streams
//	       <---------- stream <----------
//
// A stream holds windowSize bytes; beyond that, writers block. After Close or CloseWrite, the peer reads the remaining
// data and then io.EOF. After Kill, both ends of all the host's connections fail with ECONNRESET, and unread data is
// lost. Closes and resets travel over the link like data, so while the link is cut, a connection to a killed host still
// looks open. Only window updates bypass the link.
package memnet
