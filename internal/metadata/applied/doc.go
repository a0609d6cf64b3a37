// Package applied reads and writes the lists of users and ACLs that startups have given to the cluster. If the cluster
// lacks an item of a list, an operator has removed it, and a startup must not add it again.
//
// Each node has its own list for gregor serve --apply, because the nodes' files can differ. A node's startup replaces its
// list, so an item is forgotten once no node's file has it. The users of --add-scram share one list, which only grows.
package applied
