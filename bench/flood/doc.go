// Flood checks that no kind of state that clients leave behind can kill a broker.
//
//	go -C bench run ./flood -gregor PATH [-limit MIB] [-nodes N] [-kinds LIST] [-scale N] [-time DURATION]
//
// For each kind, it starts a new cluster whose nodes each have a control group, and a witness: one idempotent producer and
// one consumer group. Other clients then ask for new state, as often as -scale times the size at which a broker without
// limits was killed. At the end, all nodes are killed and started again.
//
// A kind fails if the kernel kills a node, if a node does not start again, if the witness stops or misses a record, or if
// state was refused although health had given no warning. It needs Linux, and the right to create control groups.
package main
