// Package recoverer recovers the metadata quorum from the metadata logs that the surviving nodes have
// (docs/decisions/0041). It serves gregor cluster recover, --take-over-as-only-voter and --accept-metadata-loss.
//
// Each node has an Agent. The one that receives the operator's request coordinates:
//
//  1. It surveys every node that any responding node knows of. A report comes from the node's files, so that the state
//     of the node does not matter.
//  2. decide chooses the log to continue with. If the quorum works, its writes are paused, and both steps are repeated.
//  3. It turns that log into a snapshot whose epochs, offsets and producer IDs are far above all reported ones.
//  4. It sends the snapshot as an Order. A node stores the Order, restarts, and applies it before it opens its log.
//
// The coordinator keeps no state. After an interruption, the next survey finds the snapshot as the newest log.
//
// During a recovery request, an Agent has one goroutine for each node that it surveys or sends an order, and one that
// restarts this node afterwards. On a node that `gregor cluster health` cannot query, another goroutine reports the
// node's problems.
package recoverer
