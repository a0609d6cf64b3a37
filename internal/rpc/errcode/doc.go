// Package errcode maps Go errors to the error codes of the Kafka protocol.
//
// The storage, replication, quorum and coordinator packages return Go errors and know nothing about protocol codes. This
// package holds the only table that translates them. Package api uses it to fill in responses, and package rpc uses it
// to treat the result of a local call in the same way as a response from another node.
package errcode
