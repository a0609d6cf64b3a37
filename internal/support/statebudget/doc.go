// Package statebudget limits the memory that outlives a request: what clients leave behind in a node, such as
// producers, groups and offsets (docs/decisions/0049).
//
// A node has one [Ledger], with an [Account] for each [Kind] of state. The component that owns the state counts all of it
// there, also what it loads or copies from a leader, which it cannot refuse. It then follows three steps:
//
//	the account                the owner
//	-----------                ---------
//	has an Excess              drops state that is idle, oldest first
//	is Short                   does nothing; health warns, and names who creates most of the state
//	does not Admit new state   refuses it, and keeps serving the state that exists
//
// All kinds together get a third of the heap limit, and one kind at most a quarter. Each kind keeps a small share whatever
// the others take, so that a flood of one kind does not stop the others.
package statebudget
